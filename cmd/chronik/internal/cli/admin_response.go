package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// errForeign is why an answer is none of a node.
var errForeign = errors.New("what it says means something else")

// decodeResponse reads a node's answer into out. Other services answer with JSON as well, which
// would pass for a cluster where all is well: a node's answer has most of the fields of its
// type, whatever the versions of the two programs.
func decodeResponse(raw []byte, out any) error {
	if err := json.Unmarshal(raw, out); err != nil {
		return err
	}
	kind := reflect.TypeOf(out).Elem()
	if kind.Kind() != reflect.Slice {
		return resembles(raw, kind)
	}
	var items []json.RawMessage
	if err := json.Unmarshal(raw, &items); err != nil || items == nil {
		return errors.Join(errForeign, err)
	}
	for _, item := range items {
		if err := resembles(item, kind.Elem()); err != nil {
			return err
		}
	}
	return nil
}

// resembles tells if a JSON object has at least half of a type's fields.
func resembles(raw []byte, kind reflect.Type) error {
	var has map[string]json.RawMessage
	if err := json.Unmarshal(raw, &has); err != nil {
		return err
	}
	fields, found := 0, 0
	for _, f := range reflect.VisibleFields(kind) {
		name, optional, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" || optional != "" {
			continue
		}
		fields++
		if _, ok := has[name]; ok {
			found++
		}
	}
	if 2*found < fields || found == 0 {
		return fmt.Errorf("%w: it has %d of the %d fields that are asked for", errForeign, found, fields)
	}
	return nil
}
