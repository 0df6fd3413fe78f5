package conformance

import (
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/batch"
)

// variant changes one field of a request.
type variant struct {
	name  string
	apply func(req reflect.Value)
}

// place finds a field in a request that was built anew.
type place func(req reflect.Value) reflect.Value

// variants returns a request as it is, and with each of its fields empty, null,
// repeated, unknown, negative and very long. Of an array the first element is varied.
func variants(req kmsg.Request) []variant {
	out := []variant{{"as it is", func(reflect.Value) {}}}
	vary(reflect.ValueOf(req).Elem(), "", func(v reflect.Value) reflect.Value { return v }, &out)
	return out
}

func vary(v reflect.Value, path string, at place, out *[]variant) {
	set := func(name string, value any) {
		*out = append(*out, variant{path + ": " + name, func(req reflect.Value) {
			f := at(req)
			f.Set(reflect.ValueOf(value).Convert(f.Type()))
		}})
	}
	null := func() {
		*out = append(*out, variant{path + ": null", func(req reflect.Value) { at(req).SetZero() }})
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "Version" && name != "UnknownTags" {
				vary(v.Field(i), strings.TrimPrefix(path+"."+name, "."), func(r reflect.Value) reflect.Value { return at(r).Field(i) }, out)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			null()
			set("empty", []byte{})
			set("garbage", []byte{1, 2, 3})
			if strings.HasSuffix(path, ".Records") {
				for name, change := range damages {
					*out = append(*out, variant{path + ": " + name, func(r reflect.Value) { at(r).SetBytes(change(slices.Clone(at(r).Bytes()))) }})
				}
			}
			return
		}
		if v.Type().Elem().Kind() != reflect.String { // else null and empty are those of the first string
			null()
			*out = append(*out, variant{path + ": empty", func(r reflect.Value) { at(r).Set(reflect.MakeSlice(v.Type(), 0, 0)) }})
		}
		if v.Len() > 0 {
			*out = append(*out, variant{path + ": repeated", func(r reflect.Value) { at(r).Set(reflect.Append(at(r), at(r).Index(0))) }})
			vary(v.Index(0), path, func(r reflect.Value) reflect.Value { return at(r).Index(0) }, out)
		}
	case reflect.Pointer:
		null()
		if !v.IsNil() {
			vary(v.Elem(), path, func(r reflect.Value) reflect.Value { return at(r).Elem() }, out)
		}
	case reflect.String:
		for name, s := range texts(path) {
			set(name, s)
		}
	case reflect.Bool:
		*out = append(*out, variant{path + ": the other", func(r reflect.Value) { at(r).SetBool(!at(r).Bool()) }})
	case reflect.Array: // a UUID
		set("zero", [16]byte{})
		set("unknown", [16]byte{0: 1, 15: 1})
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		for _, n := range numbers(path, v.Type().Bits()) {
			set(number(n), n)
		}
	case reflect.Float64:
		for _, f := range []float64{-1, 0, 1000.5, 1e10, 1e30, math.Inf(1), math.NaN()} {
			set(text(f), f)
		}
	default:
		panic("a request with a " + v.Kind().String())
	}
}

// damages are what can be wrong with a batch.
var damages = map[string]func(b batch.Batch) []byte{
	"cut in the header":    func(b batch.Batch) []byte { return b[:40] },
	"cut in the records":   func(b batch.Batch) []byte { return b[:len(b)-1] },
	"a byte more":          func(b batch.Batch) []byte { return append(b, 0) },
	"two batches":          func(b batch.Batch) []byte { return append(b, b...) },
	"a wrong bit":          func(b batch.Batch) []byte { b[len(b)-2] ^= 4; return b },
	"magic 1":              func(b batch.Batch) []byte { b[16] = 1; return b },
	"magic 3":              func(b batch.Batch) []byte { b[16] = 3; return b },
	"length 0":             func(b batch.Batch) []byte { clear(b[8:12]); return b },
	"length of no header":  func(b batch.Batch) []byte { clear(b[8:11]); b[11] = 30; return b },
	"negative length":      func(b batch.Batch) []byte { b[8] = 0xff; return b },
	"a longer length":      func(b batch.Batch) []byte { b[11]++; return b },
	"more records counted": func(b batch.Batch) []byte { return sealed(b, 60, 2) },
	"no records counted":   func(b batch.Batch) []byte { return sealed(b, 60, 0) },
	"another last offset":  func(b batch.Batch) []byte { return sealed(b, 26, 7) },
	"control":              func(b batch.Batch) []byte { return sealed(b, 22, 0x20) },
	"a later attribute":    func(b batch.Batch) []byte { return sealed(b, 21, 1) },
	"an unknown codec":     func(b batch.Batch) []byte { return sealed(b, 22, 7) },
	"a record's length":    func(b batch.Batch) []byte { return sealed(b, 61, 40) },
}

// sealed changes a byte of a batch whose checksum is right.
func sealed(b batch.Batch, at int, to byte) []byte {
	b[at] = to
	b.UpdateCRC()
	return b
}

func texts(path string) func(yield func(string, string) bool) {
	return func(yield func(string, string) bool) {
		_ = yield("null", null) && yield("empty", "") && yield("unknown", "nowhere") && yield("with a space", "no where") &&
			yield("very long", strings.Repeat("x", 30_000)) && strings.HasSuffix(path, "Topic") && yield("internal", "__consumer_offsets")
	}
}

// numbers of a field. Epochs of one broker mean nothing to another one, so of them
// there are only those that cannot be.
func numbers(path string, bits int) []int64 {
	out := []int64{-1, -2, math.MinInt64 >> (64 - bits), math.MaxInt64 >> (64 - bits)}
	switch {
	case strings.HasSuffix(path, "Timestamp"):
		out = append(out, 0, -3, -4, -5, -6, -7)
	case strings.HasSuffix(path, "ResourceType"), path == "ResourceTypes":
		out = append(out, 0, 4, 8, 16, 32)
	case bits <= 16: // often a kind of something
		out = append(out, 0, 1, 2, 3)
	case !strings.HasSuffix(path, "Epoch") && path != "DurationFilterMillis": // a transaction may last for less than one
		out = append(out, 0)
	}
	return out
}

func number(n int64) string {
	switch n {
	case math.MinInt8, math.MinInt16, math.MinInt32, math.MinInt64:
		return "lowest"
	case math.MaxInt8, math.MaxInt16, math.MaxInt32, math.MaxInt64:
		return "highest"
	}
	return text(n)
}
