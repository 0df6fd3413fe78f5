package topicconfig

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"chronik/protocol/text"
)

// defaults is computed from the table's own default strings, so that what
// DescribeConfigs reports and what the broker does cannot drift apart.
var defaults = mustDefaults()

func mustDefaults() Config {
	var c Config
	for i := range table {
		if err := table[i].set(&c, table[i].Default); err != nil {
			panic("topicconfig: default of " + table[i].Name + ": " + err.Error())
		}
	}
	return c
}

// Default returns the configuration of a topic without overrides.
func Default() Config { return defaults }

// Parse returns the defaults with the overrides applied. The error is an
// *Error that names the first offending key in alphabetical order: an unknown
// key, a null value, a value of the wrong type or out of range, or two values
// that contradict each other.
func Parse(overrides map[string]*string) (Config, error) {
	c := defaults
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		value := overrides[name]
		if value == nil {
			return Config{}, &Error{Key: name, Reason: "null values are not supported for topic configurations"}
		}
		if err := c.apply(name, *value); err != nil {
			return Config{}, err
		}
	}
	if c.MinCompactionLagMs > c.MaxCompactionLagMs {
		return Config{}, &Error{Key: "min.compaction.lag.ms", Reason: fmt.Sprintf(
			"value %d must be no more than max.compaction.lag.ms, which is %d", c.MinCompactionLagMs, c.MaxCompactionLagMs)}
	}
	return c, nil
}

// Resolve returns the defaults with those overrides applied that this version
// understands. It is for stored values; requests go through Parse.
func Resolve(overrides iter.Seq2[string, string]) Config { return defaults.With(overrides) }

// With is like [Resolve], but starts from c.
func (c Config) With(overrides iter.Seq2[string, string]) Config {
	for name, value := range overrides {
		// A value from a newer version must not stop this one from serving.
		_ = c.apply(name, value)
	}
	return c
}

// unknown refuses a key that there is not, and names the one that may be meant.
func unknown(name string) *Error {
	names := make([]string, len(table))
	for i := range table {
		names[i] = table[i].Name
	}
	reason := "unknown topic configuration"
	if near := text.Nearest(name, names); near != "" {
		reason += ", did you mean " + near + "?"
	}
	return &Error{Key: name, Reason: reason}
}

// apply sets one key. On error the Config is unchanged, because every setter
// stores only after all its checks.
func (c *Config) apply(name, value string) error {
	k, ok := Lookup(name)
	if !ok {
		return unknown(name)
	}
	if err := k.set(c, value); err != nil {
		return &Error{Key: name, Reason: err.Error()}
	}
	return nil
}

// OpKind is what an incremental change does to a key. The numbers are those of
// IncrementalAlterConfigs (KIP-339).
type OpKind int8

// The kinds of change. Append and Subtract are for LIST keys only.
const (
	OpSet      OpKind = 0
	OpDelete   OpKind = 1
	OpAppend   OpKind = 2
	OpSubtract OpKind = 3
)

// Op is one change of one key. Value is nil for OpDelete.
type Op struct {
	Key   string
	Kind  OpKind
	Value *string
}

// Alter returns the overrides that result from applying the changes, and the
// keys that changed, sorted. It does not modify overrides. The result has been
// through Parse. The error is an *Error.
func Alter(overrides map[string]string, ops []Op) (after map[string]string, changed []string, err error) {
	after = maps.Clone(overrides)
	if after == nil {
		after = make(map[string]string, len(ops))
	}
	seen := make(map[string]bool, len(ops))
	for _, op := range ops {
		if seen[op.Key] {
			return nil, nil, &Error{Key: op.Key, Reason: "the key appears more than once in the request"}
		}
		seen[op.Key] = true
		if err := alterOne(after, op); err != nil {
			return nil, nil, err
		}
	}
	parse := make(map[string]*string, len(after))
	for k, v := range after {
		parse[k] = &v
	}
	if _, err := Parse(parse); err != nil {
		return nil, nil, err
	}
	return after, slices.Sorted(maps.Keys(seen)), nil
}

func alterOne(m map[string]string, op Op) error {
	if op.Kind == OpDelete {
		delete(m, op.Key) // unknown keys, too: Kafka's tools clear some that they may have set
		return nil
	}
	k, ok := Lookup(op.Key)
	if !ok {
		return unknown(op.Key)
	}
	if op.Value == nil {
		return &Error{Key: op.Key, Reason: "null values are not supported for topic configurations"}
	}
	switch op.Kind {
	case OpSet:
		m[op.Key] = *op.Value
		return nil
	case OpAppend, OpSubtract:
		if k.Type != List {
			return &Error{Key: op.Key, Reason: "append and subtract apply only to keys of type LIST; this key has type " + k.Type.String()}
		}
		current, ok := m[op.Key]
		if !ok {
			current = k.Default
		}
		m[op.Key] = alterList(current, *op.Value, op.Kind)
		return nil
	default:
		return &Error{Key: op.Key, Reason: fmt.Sprintf("unknown operation %d", op.Kind)}
	}
}

func alterList(current, value string, kind OpKind) string {
	list := splitList(current)
	for _, v := range splitList(value) {
		at := slices.Index(list, v)
		switch {
		case kind == OpAppend && at < 0:
			list = append(list, v)
		case kind == OpSubtract && at >= 0:
			list = slices.Delete(list, at, at+1)
		}
	}
	return strings.Join(list, ",")
}
