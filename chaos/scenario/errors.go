package scenario

import (
	"encoding"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"chronik/protocol/text"
)

// keyError is an invalid value at a key such as "load.rate" or "faults.0".
type keyError struct {
	error
	key string
}

func invalid(key, format string, args ...any) error {
	return keyError{fmt.Errorf(format, args...), key}
}

// withLine prefixes a [keyError] with the line of its key, or of the closest enclosing key that
// the document has.
func withLine(n *yaml.Node, err error) error {
	e, ok := errors.AsType[keyError](err)
	if !ok {
		return err
	}
	for part := range strings.SplitSeq(e.key, ".") {
		for i, child := range n.Content {
			if n.Kind == yaml.SequenceNode && part == strconv.Itoa(i) || n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value == part {
				n = child
				break
			}
		}
	}
	return fmt.Errorf("line %d: %w", n.Line, err)
}

// explain returns the first mismatch between a YAML node and the type t, in the terms of the
// scenario file. The decoder's own errors name Go types and often lack the key and the line.
func explain(n *yaml.Node, t reflect.Type, key string) error {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	value := reflect.New(t).Interface()
	err := n.Decode(value)
	_, isText := value.(encoding.TextUnmarshaler)
	switch {
	case err == nil && (isText || len(n.Content) == 0):
		return nil
	case isText && n.Kind == yaml.ScalarNode:
		return fmt.Errorf("line %d: %s: %w", n.Line, key, err)
	case n.Kind == yaml.SequenceNode && t.Kind() == reflect.Slice:
		for _, item := range n.Content {
			if err := explain(item, t.Elem(), key); err != nil {
				return err
			}
		}
		return nil
	case !isText && n.Kind == yaml.MappingNode && (t.Kind() == reflect.Map || t.Kind() == reflect.Struct):
		return explainMapping(n, t, key)
	}
	found := map[yaml.Kind]string{yaml.ScalarNode: strconv.Quote(n.Value), yaml.SequenceNode: "a list", yaml.MappingNode: "a mapping"}
	if key != "" {
		key += ": "
	}
	return fmt.Errorf("line %d: %sexpected %s, found %s", n.Line, key, expected(t), found[n.Kind])
}

func explainMapping(n *yaml.Node, t reflect.Type, parent string) error {
	if parent != "" {
		parent += "."
	}
	fields := make(map[string]reflect.Type)
	if t.Kind() == reflect.Struct {
		for _, f := range reflect.VisibleFields(t) {
			fields[f.Tag.Get("yaml")] = f.Type
		}
	}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := pair[0], pair[1]
		field := fields[key.Value]
		switch {
		case key.ShortTag() == "!!merge":
			continue
		case t.Kind() == reflect.Map:
			field = t.Elem()
		case field == nil:
			known := slices.Sorted(maps.Keys(fields))
			hint := "expected one of " + strings.Join(known, ", ")
			if near := text.Nearest(key.Value, known); near != "" {
				hint = "did you mean " + near + "?"
			}
			return fmt.Errorf("line %d: unknown key %q; %s", key.Line, parent+key.Value, hint)
		}
		if err := explain(value, field, parent+key.Value); err != nil {
			return err
		}
	}
	return nil
}

// expected describes the values of a type.
func expected(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[Duration]():
		return "a duration such as 5s"
	case t == reflect.TypeFor[Range]():
		return "a duration or a range such as 1s..3s"
	case t.Kind() == reflect.Struct, t.Kind() == reflect.Map:
		return "a mapping of keys to values"
	case t.Kind() == reflect.Slice:
		return "a list"
	case t.Kind() == reflect.String:
		return "a string"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Float64:
		return "a number"
	case t.Kind() == reflect.Uint64:
		return "a non-negative integer"
	}
	return "an integer"
}
