package quota

import "slices"

// Index is an immutable set of entries. nil is the empty index. Lookups do not allocate.
type Index struct {
	entries []*Entry // sorted by entity
}

// NewIndex returns the index of valid entries that are sorted by entity. It keeps the slice.
func NewIndex(entries []*Entry) *Index {
	if len(entries) == 0 {
		return nil
	}
	return &Index{entries}
}

// All returns the entries, sorted by entity. The caller must not modify them.
func (x *Index) All() []*Entry {
	if x == nil {
		return nil
	}
	return x.entries
}

func search(entries []*Entry, e *Entity) (at int, found bool) {
	low, high := 0, len(entries) // slices.BinarySearchFunc would move e to the heap
	for low < high {
		if mid := low + (high-low)/2; entries[mid].Entity.Compare(e) < 0 {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < len(entries) && entries[low].Entity == *e
}

// Get returns the entry of an entity, or nil.
func (x *Index) Get(e Entity) *Entry {
	if at, ok := search(x.All(), &e); ok {
		return x.entries[at]
	}
	return nil
}

// With returns the index after valid changes. An entry that does not change keeps its address, and
// so does the index if none does.
func (x *Index) With(changes []Change) *Index {
	entries := slices.Clone(x.All())
	for i := range changes {
		c := &changes[i]
		at, found := search(entries, &c.Entity)
		after := &Entry{Entity: c.Entity}
		if found {
			after.Limits = entries[at].Limits
		}
		for k := range NumKeys {
			if c.Remove[k] {
				after.Limits[k] = 0
			} else if c.Limits[k] != 0 {
				after.Limits[k] = c.Limits[k]
			}
		}
		switch empty := after.Limits == (Limits{}); {
		case found && empty:
			entries = slices.Delete(entries, at, at+1)
		case found && after.Limits != entries[at].Limits:
			entries[at] = after
		case !found && !empty:
			entries = slices.Insert(entries, at, after)
		}
	}
	if slices.Equal(entries, x.All()) {
		return x
	}
	return NewIndex(entries)
}

// ForClient returns for each key the entry that limits a client, or nil. The first entity that has
// the key decides: the user before the default user before none, and for each of them, the client
// id before the default client id before none.
func (x *Index) ForClient(user, clientID string) (match [NumKeys]*Entry) {
	for _, u := range [...]Part{{Named, user}, {Kind: Default}, {}} {
		for _, c := range [...]Part{{Named, clientID}, {Kind: Default}, {}} {
			e := x.Get(Entity{User: u, ClientID: c})
			for k := range NumKeys {
				if e != nil && match[k] == nil && e.Limits[k] != 0 {
					match[k] = e
				}
			}
		}
	}
	return match
}

// ForAddress returns the entry that limits the connections of an [Address], or nil.
func (x *Index) ForAddress(address string) *Entry {
	if e := x.Get(Entity{IP: {Named, address}}); e != nil {
		return e
	}
	return x.Get(Entity{IP: {Kind: Default}})
}
