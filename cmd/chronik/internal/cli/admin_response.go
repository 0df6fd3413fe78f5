package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// errForeign reports a response that does not come from a Chronik node.
var errForeign = errors.New("unexpected response")

// decodeResponse decodes a node's response into out. JSON from another service would decode as a
// healthy cluster, so the response must have at least half of the type's fields. That holds across
// Chronik versions.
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

// resembles fails unless a JSON object has at least half of a type's required fields.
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
		return fmt.Errorf("%w: it has %d of the %d expected fields", errForeign, found, fields)
	}
	return nil
}
