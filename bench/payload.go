package bench

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"
)

// Every value begins with a big-endian header:
//
//	run u32 | client u32 | number u64 | due i64 | crc u32
//
// run is random for each run, client identifies the producer, and number counts one client's
// records in one partition from 0. due is the scheduled send time in nanoseconds since the run
// began; only the producing process reads it. crc is the CRC-32C of the filler after the header,
// the header before crc, and the key. This order lets a producer reuse the CRC of a filler that it
// sends repeatedly.
const (
	headerBytes = 28
	crcAt       = 24
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header identifies a record of a run.
type header struct {
	run    uint32
	client uint32
	number uint64
	due    time.Duration
}

// seal writes the header into a value that ends with filler of that CRC-32C.
func (h header) seal(key, value []byte, filler uint32) {
	binary.BigEndian.PutUint32(value, h.run)
	binary.BigEndian.PutUint32(value[4:], h.client)
	binary.BigEndian.PutUint64(value[8:], h.number)
	binary.BigEndian.PutUint64(value[16:], uint64(h.due))
	binary.BigEndian.PutUint32(value[crcAt:], checksum(key, value, filler))
}

func checksum(key, value []byte, filler uint32) uint32 {
	sum := crc32.Update(filler, castagnoli, value[:crcAt])
	if len(key) > 0 {
		sum = crc32.Update(sum, castagnoli, key)
	}
	return sum
}

// fillerSum returns the CRC-32C of what follows a value's header.
func fillerSum(value []byte) uint32 { return crc32.Checksum(value[headerBytes:], castagnoli) }

// openRecord returns the header of a record. intact is false if its CRC does not match.
func openRecord(key, value []byte) (h header, intact bool) {
	if len(value) < headerBytes {
		return header{}, false
	}
	h = header{
		run:    binary.BigEndian.Uint32(value),
		client: binary.BigEndian.Uint32(value[4:]),
		number: binary.BigEndian.Uint64(value[8:]),
		due:    time.Duration(binary.BigEndian.Uint64(value[16:])),
	}
	return h, binary.BigEndian.Uint32(value[crcAt:]) == checksum(key, value, fillerSum(value))
}

// Kinds of filler, by compressibility.
const (
	// PayloadRandom cannot be compressed.
	PayloadRandom = "random"
	// PayloadText compresses like JSON or log lines do, to a third or so.
	PayloadText = "text"
	// PayloadZeros compresses to nearly nothing.
	PayloadZeros = "zeros"
)

var words = [...]string{
	"order", "customer", "\"status\":", "shipped", "pending", "2026-", "amount", "{\"id\":", "currency", "EUR", "warehouse", "true",
	"payment", "false", "null", "address", "street", "item", "quantity", "price",
}

// fill writes a payload of a kind.
func fill(kind string, p []byte, rng *rand.Rand) error {
	switch kind {
	case PayloadRandom:
		var word [8]byte
		for len(p) > 0 {
			binary.LittleEndian.PutUint64(word[:], rng.Uint64())
			p = p[copy(p, word[:]):]
		}
	case PayloadText:
		for len(p) > 0 {
			n := copy(p, words[rng.IntN(len(words))])
			n += copy(p[n:], fmt.Sprintf("%d,", rng.IntN(1000)))
			p = p[n:]
		}
	case PayloadZeros:
		clear(p)
	default:
		return fmt.Errorf("payload %q is not one of %s, %s, %s", kind, PayloadRandom, PayloadText, PayloadZeros)
	}
	return nil
}
