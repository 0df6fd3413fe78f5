package bench

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/protocol/batch"
)

// Records without a key fill one partition's batch before moving to the next, as in KIP-794, but
// only up to stickyBytesMax.
const (
	stickyBytesMax = 64 << 10
	// recordOverhead is the maximum size of a record in a batch, excluding its value.
	recordOverhead = 32
)

// stickyBytes is how much goes to a partition before the next one's turn.
func stickyBytes(batchBytes int) int { return min(batchBytes-batch.HeaderSize, stickyBytesMax) }

// keysMax bounds the number of different keys.
const keysMax = 1 << 30

// keyPattern says which keys records have and to which partition they go.
type keyPattern struct {
	kind string
	n    int
}

// parseKeys reads "sticky", "round-robin" or "random", for records without a
// key, or "sequential:N", "uniform:N" or "zipf:N", for N different keys which
// the clients' usual hash assigns to partitions.
func parseKeys(s string) (keyPattern, error) {
	kind, number, keyed := strings.Cut(s, ":")
	k := keyPattern{kind: kind}
	switch kind {
	case "sticky", "round-robin", "random":
		if !keyed {
			return k, nil
		}
	case "sequential", "uniform", "zipf":
		n, err := strconv.Atoi(number)
		if keyed && err == nil && n >= 1 && n <= keysMax {
			k.n = n
			return k, nil
		}
	}
	return k, fmt.Errorf("keys %q are not one of sticky, round-robin, random, sequential:N, uniform:N, zipf:N with N from 1 to %d", s, keysMax)
}

// picker chooses key and partition of one client's records.
type picker struct {
	pattern    keyPattern
	partitions int
	sticky     int // see stickyBytes
	rng        *rand.Rand
	zipf       *rand.Zipf
	hash       kgo.TopicPartitioner
	at         int // sticky, round-robin: the partition; sequential: the key
	filled     int // sticky: bytes in this partition
}

// newPicker returns a picker whose first partition depends on the client, so that clients do not
// move in lockstep.
func newPicker(pattern keyPattern, partitions, batchBytes, client int, rng *rand.Rand) *picker {
	p := &picker{pattern: pattern, partitions: partitions, sticky: stickyBytes(batchBytes), rng: rng, at: client}
	switch pattern.kind {
	case "zipf":
		p.zipf = rand.NewZipf(rng, 1.1, 1, uint64(pattern.n-1))
	case "sticky", "round-robin":
		p.at %= partitions
	}
	p.hash = kgo.StickyKeyPartitioner(nil).ForTopic("")
	return p
}

// next returns the partition of a record of that many bytes, and appends its
// key to buf, if it has one.
func (p *picker) next(buf []byte, size int) (key []byte, partition int32) {
	switch p.pattern.kind {
	case "sticky":
		size += recordOverhead
		if p.filled > 0 && p.filled+size > p.sticky {
			p.at, p.filled = (p.at+1)%p.partitions, 0
		}
		p.filled += size
		return nil, int32(p.at)
	case "round-robin":
		p.at = (p.at + 1) % p.partitions
		return nil, int32(p.at)
	case "random":
		return nil, int32(p.rng.IntN(p.partitions))
	}
	key = strconv.AppendInt(append(buf, "key-"...), int64(p.nextKey()), 10)
	return key, int32(p.hash.Partition(&kgo.Record{Key: key}, p.partitions))
}

func (p *picker) nextKey() int {
	switch p.pattern.kind {
	case "uniform":
		return p.rng.IntN(p.pattern.n)
	case "zipf":
		return int(p.zipf.Uint64())
	}
	p.at = (p.at + 1) % p.pattern.n
	return p.at
}
