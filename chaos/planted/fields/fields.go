// Package fields helps tests detect a field that is omitted when a value is encoded, copied or
// compared. Such an omission goes unnoticed if the field is zero or equal to another field.
package fields

import (
	"fmt"
	"reflect"
	"testing"
	"unsafe"
)

// Rounds is how often a test fills a value: two flags differ in one of the rounds.
const Rounds = 6

// Fill gives every field of what p points to a value of its own, unexported ones and those
// behind pointers and in slices included. It leaves out those that without names, as
// Type.Field, and the test fails if another one stays zero.
func Fill(t testing.TB, round int, p any, without ...string) {
	t.Helper()
	f := filler{t: t, round: round, without: make(map[string]bool)}
	for _, name := range without {
		f.without[name] = true
	}
	f.fill(reflect.ValueOf(p).Elem())
}

type filler struct {
	t       testing.TB
	without map[string]bool
	round   int
	number  int64
	flags   int
}

func (f *filler) fill(v reflect.Value) {
	f.t.Helper()
	f.number++
	switch v.Kind() {
	case reflect.Struct:
		f.fields(v)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		f.fill(v.Index(0))
		f.fill(v.Index(1))
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i))
		}
	case reflect.String:
		v.SetString(fmt.Sprintf("value %03d", f.number))
	case reflect.Bool:
		if f.flags++; f.flags >= 1<<Rounds {
			f.t.Fatal("more flags than the rounds can tell apart")
		}
		v.SetBool(f.flags>>f.round&1 != 0)
	case reflect.Int8:
		v.SetInt(f.number%127 + 1)
	case reflect.Uint8:
		v.SetUint(uint64(f.number%255 + 1))
	case reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(f.number)
	case reflect.Uint, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(f.number))
	case reflect.Float64:
		v.SetFloat(float64(f.number) + 0.5)
	default:
		f.t.Fatalf("%s has no values here", v.Type())
	}
}

func (f *filler) fields(v reflect.Value) {
	f.t.Helper()
	for i := range v.NumField() {
		name := v.Type().Name() + "." + v.Type().Field(i).Name
		if f.without[name] {
			continue
		}
		field := v.Field(i)
		f.fill(reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()) // unexported ones, too
		if flags := field.Kind() == reflect.Bool || field.Kind() == reflect.Array && field.Type().Elem().Kind() == reflect.Bool; !flags && field.IsZero() {
			f.t.Fatalf("%s has no value", name)
		}
	}
}
