package quota

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// MaxNameBytes bounds the name of a user or client id that has a quota.
const MaxNameBytes = 1024

// Type is a type of entity.
type Type uint8

// The types of entities.
const (
	User Type = iota
	ClientID
	IP
	NumTypes
)

var typeNames = [NumTypes]string{"user", "client-id", "ip"}

// String returns Kafka's name of the type.
func (t Type) String() string { return typeNames[t] }

// ErrUnknownType is wrapped by the error for an unknown entity type.
var ErrUnknownType = errors.New("use user, client-id or ip")

// ParseType returns the type with this name.
func ParseType(name string) (Type, error) {
	at := slices.Index(typeNames[:], name)
	if at < 0 {
		return 0, fmt.Errorf("unknown entity type %.100q; %w", name, ErrUnknownType)
	}
	return Type(at), nil //nolint:gosec // below NumTypes
}

// Kind is how an entity uses a type. The numbers are stored.
type Kind uint8

// The kinds of parts.
const (
	Absent  Kind = iota
	Default      // every name, each with its own budget
	Named        // "" and "<default>" are ordinary names
	Any          // only in a [Filter]: Default or Named
)

// Part is the user, client id or address of an entity.
type Part struct {
	Kind Kind
	Name string // empty unless Named
}

// Entity is what a quota applies to: a user, a client id, both, or an address.
type Entity [NumTypes]Part

// Add sets a part as the Kafka protocol gives it: a nil name is the default. Addresses are stored
// in their canonical form.
func (e *Entity) Add(entityType string, name *string) error {
	t, err := ParseType(entityType)
	switch {
	case err != nil:
		return err
	case e[t].Kind != Absent:
		return fmt.Errorf("entity type %s is given twice", t)
	case name == nil:
		e[t] = Part{Kind: Default}
	case t == IP:
		address, _ := canonical(*name)
		e[t] = Part{Named, address}
	default:
		e[t] = Part{Named, *name}
	}
	return nil
}

// Parts yields the parts as [Entity.Add] takes them.
func (e Entity) Parts(yield func(entityType string, name *string) bool) {
	for t := range NumTypes {
		var name *string
		if e[t].Kind == Named {
			name = new(e[t].Name)
		}
		if e[t].Kind != Absent && !yield(t.String(), name) {
			return
		}
	}
}

// Address returns the name under which an address has its quota.
func Address(a netip.Addr) string { return a.Unmap().WithZone("").String() }

// canonical returns the canonical form of an address, or else the text and false.
func canonical(text string) (string, bool) {
	a, err := netip.ParseAddr(text)
	if err != nil {
		return text, false
	}
	return Address(a), true
}

var errMixed = errors.New("an ip cannot be combined with a user or client id")

func (e Entity) mixed() bool {
	return e[IP].Kind != Absent && (e[User].Kind != Absent || e[ClientID].Kind != Absent)
}

// Check returns an error if the entity cannot have quotas.
func (e Entity) Check() error {
	for t := range NumTypes {
		switch p := e[t]; {
		case p.Kind > Named || p.Kind != Named && p.Name != "":
			return fmt.Errorf("the entity's %s is malformed", t)
		case len(p.Name) > MaxNameBytes:
			return fmt.Errorf("the entity's %s has %d bytes; the limit is %d", t, len(p.Name), MaxNameBytes)
		}
	}
	switch address, ok := canonical(e[IP].Name); {
	case e == Entity{}:
		return errors.New("the entity is empty; name a user, client id or ip")
	case e.mixed():
		return errMixed
	case e[IP].Kind == Named && (!ok || address != e[IP].Name):
		return fmt.Errorf("%.100q is not an IP address; host names and ranges are not supported", e[IP].Name)
	}
	return nil
}

// HasDefault reports whether the entity stands for any number of budgets.
func (e Entity) HasDefault() bool {
	return slices.ContainsFunc(e[:], func(p Part) bool { return p.Kind == Default })
}

// Compare orders entities by user, client id and address.
func (e *Entity) Compare(o *Entity) int {
	for t := range e {
		if c := cmp.Or(cmp.Compare(e[t].Kind, o[t].Kind), strings.Compare(e[t].Name, o[t].Name)); c != 0 {
			return c
		}
	}
	return 0
}

// String returns the entity as printable text, such as user=alice,client-id=<default>. Different
// entities have different texts.
func (e Entity) String() string {
	var parts []string
	for t, name := range e.Parts {
		switch {
		case name == nil:
			parts = append(parts, t+"=<default>")
		case isPlain(*name):
			parts = append(parts, t+"="+*name)
		default:
			parts = append(parts, t+"="+strconv.Quote(*name))
		}
	}
	return strings.Join(parts, ",")
}

// Flags returns the flags of chronik quota that select the entity. A name that would need quoting
// in a shell is left as a placeholder.
func (e Entity) Flags() string {
	var flags []string
	for t, name := range e.Parts {
		switch {
		case name == nil:
			flags = append(flags, "--default-"+t)
		case isPlain(*name):
			flags = append(flags, "--"+t+" "+*name)
		default:
			flags = append(flags, "--"+t+" NAME")
		}
	}
	return strings.Join(flags, " ")
}

func isPlain(name string) bool {
	return name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:@/") == ""
}

// Filter selects entities, as DescribeClientQuotas does.
type Filter struct {
	Parts Entity
	// Strict excludes entities with parts that the filter does not have.
	Strict bool
}

// Check returns an error if no entity can have the filter's types.
func (f *Filter) Check() error {
	if f.Parts.mixed() {
		return errMixed
	}
	return nil
}

// Matches reports whether the filter selects the entity.
func (f *Filter) Matches(e *Entity) bool {
	for t, want := range f.Parts {
		switch {
		case want == e[t]:
		case want.Kind == Absent && !f.Strict:
		case want.Kind == Any && e[t].Kind != Absent:
		default:
			return false
		}
	}
	return true
}
