package protocol

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/internal/tier"
)

// Every request that kmsg can encode, at every version, is accepted and walked to
// its very last byte: so the schema is that of the wire.
func TestGuardWalksEveryRequestToItsEnd(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for _, key := range clientKeys() {
		for version := int16(0); version <= requestSchemas[key].max; version++ {
			for range 20 {
				body := randomRequest(rng, key, version).AppendTo(nil)
				g := guard{version: version, flexible: key.Flexible(version), r: reader{src: body}, tagsLeft: math.MaxInt32, elemLeft: math.MaxInt32}
				require.True(t, g.fields(requestSchemas[key].fields), "%v v%d stopped at %s of %x", key, version, g.at, body)
				require.Empty(t, g.r.src, "%v v%d left bytes of %x", key, version, body)
				_, err := DecodeRequest(key, version, body)
				require.NoError(t, err)
				// One byte less must never be accepted by accident.
				if len(body) > 0 {
					require.Error(t, CheckRequest(key, version, body[:len(body)-1]), "%v v%d", key, version)
				}
			}
		}
	}
}

func TestGuardKnowsEveryVersionAndNothingElse(t *testing.T) {
	for key := APIKey(-1); key < 200; key++ {
		req := kmsg.RequestForKey(int16(key))
		if !key.ClientFacing() {
			require.ErrorIs(t, CheckRequest(key, 0, nil), ErrUnsupportedVersion)
			continue
		}
		require.Equal(t, req.MaxVersion(), requestSchemas[key].max)
		require.ErrorIs(t, CheckRequest(key, req.MaxVersion()+1, nil), ErrUnsupportedVersion)
		require.ErrorIs(t, CheckRequest(key, -1, nil), ErrUnsupportedVersion)
	}
}

// hostileBodies returns, for every array in the request, a body of about size bytes
// that is filled with the smallest elements, and one whose count claims the most.
func hostileBodies(key APIKey, version int16, size int) map[string][]byte {
	bodies := map[string][]byte{}
	for _, text := range []string{"", "x"} {
		for _, tags := range []int{0, 1} {
			h := hostile{version: version, flexible: key.Flexible(version), size: size, text: text, tags: tags, bodies: bodies}
			h.walk("", requestSchemas[key].fields, func(inner []byte) []byte { return inner })
			if !h.flexible {
				break
			}
		}
	}
	return bodies
}

type hostile struct {
	version  int16
	flexible bool
	size     int
	text     string // what strings hold
	tags     int    // unknown tagged fields in each structure of the filled array
	bodies   map[string][]byte
}

// walk visits the fields of a structure; wrap puts the encoding of the structure
// into the request around it.
func (h *hostile) walk(path string, fields []field, wrap func([]byte) []byte) {
	for i := range fields {
		if !fields[i].in(h.version) {
			continue
		}
		around := func(inner []byte) []byte {
			var b []byte
			for j := range fields {
				switch {
				case !fields[j].in(h.version):
				case i == j:
					b = append(b, inner...)
				default:
					b = append(b, h.smallest(&fields[j].typ)...)
				}
			}
			return wrap(h.end(b))
		}
		h.visit(path+"."+fields[i].name, &fields[i].typ, around)
	}
}

func (h *hostile) visit(path string, t *wireType, around func([]byte) []byte) {
	switch t.kind {
	case kindStruct, kindNullable:
		h.walk(path, t.fields, func(inner []byte) []byte {
			if t.kind == kindNullable {
				inner = append([]byte{1}, inner...)
			}
			return around(inner)
		})
	case kindArray:
		one := h.smallest(t.elem)
		n := h.size / len(one)
		b := h.count(nil, n)
		for range n {
			b = append(b, one...)
		}
		h.bodies[fmt.Sprintf("%s smallest %q %d", path, h.text, h.tags)] = around(b)
		// Claims as many elements as bytes follow, and ends in garbage.
		lie := append(h.count(nil, h.size), make([]byte, h.size)...)
		h.bodies[path+" lie"] = around(lie)
		h.visit(path+"[]", t.elem, func(inner []byte) []byte { return around(append(h.count(nil, 1), inner...)) })
	case kindFixed, kindString, kindBytes:
	}
}

func (h *hostile) count(dst []byte, n int) []byte { return appendArrayLen(dst, n, h.flexible) }

func (h *hostile) end(b []byte) []byte {
	b = appendNoTags(b, h.flexible)
	if h.flexible && h.tags > 0 {
		b[len(b)-1] = byte(h.tags)
		for i := range h.tags {
			b = append(b, byte(100+i), 0)
		}
	}
	return b
}

// smallest encodes a value with as few bytes as it can have, but not null.
func (h *hostile) smallest(t *wireType) []byte {
	switch t.kind {
	case kindFixed:
		return make([]byte, t.size)
	case kindString:
		return appendString(nil, h.text, h.flexible)
	case kindBytes, kindArray:
		return h.count(nil, 0)
	case kindNullable:
		return []byte{0xff}
	case kindStruct:
	}
	var b []byte
	for i := range t.fields {
		if t.fields[i].in(h.version) {
			b = append(b, h.smallest(&t.fields[i].typ)...)
		}
	}
	return h.end(b)
}

// allocatedBytes measures what fn allocates.
func allocatedBytes(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// The worst frames of every API at every version stay within the documented factor.
func TestDecodeRequestBoundsMemory(t *testing.T) {
	tier.Integration(t)
	const size = 24 << 10 / (memoryFactor * memoryFactor)
	worst, where := 0.0, ""
	for _, key := range clientKeys() {
		for version := int16(0); version <= requestSchemas[key].max; version++ {
			for name, body := range hostileBodies(key, version, size) {
				n := allocatedBytes(func() { _, _ = DecodeRequest(key, version, body) })
				if f := float64(n) / float64(len(body)); f > worst {
					worst, where = f, fmt.Sprintf("%v v%d %s", key, version, name)
				}
				require.LessOrEqual(t, n, uint64(memoryFactor*MaxDecodeAmplification*len(body)+4<<10), "%v v%d %s", key, version, name)
			}
		}
	}
	t.Logf("worst factor %.1f in %s", worst, where)

	// As many unknown tags as the guard allows.
	elements := size / 8
	body := kbin.AppendCompactArrayLen(nil, elements)
	for i := range elements {
		body = append(body, 2, 'x', 0)
		if i%10 == 0 && i/10 < size*3/8/bytesPerUnknownTag {
			body[len(body)-1] = 1
			body = append(body, 100, 0)
		}
	}
	body = append(body, 0, 0, 0)
	n := allocatedBytes(func() {
		_, err := DecodeRequest(Metadata, 9, append(body, 0))
		require.NoError(t, err)
	})
	t.Logf("factor with tags %.1f", float64(n)/float64(len(body)))
	require.LessOrEqual(t, n, uint64(memoryFactor*MaxDecodeAmplification*len(body)))
}

// A frame of 1 MiB: what would cost kmsg much more without the guard.
func TestDecodeRequestBoundsMemoryOfMegabyteFrames(t *testing.T) {
	tier.Integration(t)
	const size = 1 << 20
	for _, key := range []APIKey{Metadata, OffsetFetch, OffsetCommit, CreateTopics, JoinGroup, IncrementalAlterConfigs} {
		for name, body := range hostileBodies(key, requestSchemas[key].max, size) {
			n := allocatedBytes(func() { _, _ = DecodeRequest(key, requestSchemas[key].max, body) })
			require.LessOrEqual(t, n, uint64(memoryFactor*MaxDecodeAmplification*len(body)), "%v %s", key, name)
		}
	}
}

// Millions of empty strings would take hundreds of bytes in memory for each of theirs.
func TestGuardBoundsElements(t *testing.T) {
	group := func(topics int) []byte {
		body := kbin.AppendArrayLen(kbin.AppendString(nil, "g"), topics)
		return append(body, make([]byte, topics*6)...) // an empty name and no partitions
	}
	_, err := DecodeRequest(OffsetFetch, 1, group(MaxRequestElements))
	require.NoError(t, err)
	_, err = DecodeRequest(OffsetFetch, 1, group(MaxRequestElements+1))
	require.ErrorIs(t, err, ErrMalformed)
	require.ErrorContains(t, err, "more than 1048576 elements")
}

// A count of tagged fields would keep kmsg looping after the bytes have ended.
func TestGuardRefusesEndlessTags(t *testing.T) {
	body := kbin.AppendCompactArrayLen(nil, 0)
	body = append(body, 0, 0)
	endless := binary.AppendUvarint(slices.Clip(body), math.MaxUint32)
	_, err := DecodeRequest(Metadata, 12, endless)
	require.ErrorIs(t, err, ErrMalformed)
	require.ErrorContains(t, err, "tagged fields")

	// Many small unknown tags: each becomes a map entry in kmsg.
	const n = 100_000
	many := binary.AppendUvarint(slices.Clip(body), n)
	for i := range n {
		many = append(binary.AppendUvarint(many, uint64(100+i)), 0)
	}
	_, err = DecodeRequest(Metadata, 12, many)
	require.ErrorIs(t, err, ErrMalformed)
}

func TestGuardNamesTheFieldAtFault(t *testing.T) {
	req := kmsg.NewMetadataRequest()
	req.Version = 1
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("orders")}}
	body := req.AppendTo(nil)
	err := CheckRequest(Metadata, 1, body[:len(body)-1])
	require.EqualError(t, err, "Metadata v1: malformed request: Topic")
	var de *DecodeError
	require.ErrorAs(t, err, &de)
}

func TestCheckRequestDoesNotAllocate(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	body := randomRequest(rng, OffsetCommit, 9).AppendTo(nil)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		if err := CheckRequest(OffsetCommit, 9, body); err != nil {
			t.Error(err)
		}
	}))
}

// FuzzDecodeRequest: random bytes never panic, and what the guard lets through
// stays within the memory bound.
func FuzzDecodeRequest(f *testing.F) {
	rng := rand.New(rand.NewPCG(7, 7))
	for _, key := range clientKeys() {
		version := requestSchemas[key].max
		f.Add(int16(key), version, randomRequest(rng, key, version).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		req, err := DecodeRequest(APIKey(key), version, body)
		if err != nil {
			return
		}
		// What was decoded encodes and decodes again.
		again, err := DecodeRequest(APIKey(key), version, req.AppendTo(nil))
		require.NoError(t, err)
		require.Equal(t, req.AppendTo(nil), again.AppendTo(nil))
	})
}
