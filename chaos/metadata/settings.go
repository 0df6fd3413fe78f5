package metadata

import (
	"fmt"
	"maps"
	"slices"

	"chronik/chaos/history"
)

// Settings records changes of cluster defaults, group configurations and quotas. One client makes
// all changes, one at a time. The empty value means that a setting is not set. The zero value is an
// empty record; it is not safe for concurrent use.
type Settings struct {
	keys map[string]*setting
}

type setting struct {
	acked string
	// open holds the values of changes with an unknown outcome. They may take effect at any time.
	open []string
}

// Change records a change and whether it was acknowledged.
func (s *Settings) Change(key, value string, acked bool) {
	if s.keys == nil {
		s.keys = make(map[string]*setting)
	}
	if s.keys[key] == nil {
		s.keys[key] = new(setting)
	}
	if k := s.keys[key]; acked {
		k.acked = value
	} else if !slices.Contains(k.open, value) {
		k.open = append(k.open, value)
	}
}

// Check compares the final values, on which all nodes agree, with the changes.
func (s *Settings) Check(final map[string]string) (wrong []history.Violation) {
	for _, key := range slices.Sorted(maps.Keys(s.keys)) {
		if k, got := s.keys[key], final[key]; got != k.acked && !slices.Contains(k.open, got) {
			wrong = append(wrong, history.Violation{
				Kind:   history.Metadata,
				Detail: fmt.Sprintf("%s is %q, but the last acknowledged value is %q; changes with an unknown outcome: %q", key, got, k.acked, k.open),
			})
		}
	}
	return wrong
}
