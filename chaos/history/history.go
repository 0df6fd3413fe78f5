package history

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// Partition names a partition.
type Partition struct {
	Topic string `json:"topic"`
	Index int32  `json:"index"`
}

// String returns topic/index.
func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

// Value identifies a record: no two records of a history share one. Zero is
// no value.
type Value struct {
	Producer int32 // from AddProducer
	Seq      int64 // counts the producer's records from 1
}

// String returns the text that [ParseValue] reads, p<producer>-<seq>.
func (v Value) String() string { return fmt.Sprintf("p%d-%d", v.Producer, v.Seq) }

// ParseValue reads what String wrote, with any padding behind a blank.
func ParseValue(s string) (Value, error) {
	word, _, _ := strings.Cut(s, " ")
	producer, seq, ok := strings.Cut(strings.TrimPrefix(word, "p"), "-")
	p, err1 := strconv.ParseInt(producer, 10, 32)
	n, err2 := strconv.ParseInt(seq, 10, 64)
	if !ok || err1 != nil || err2 != nil || p < 1 || n < 1 {
		return Value{}, fmt.Errorf("history: %.40q is not a value", s)
	}
	return Value{Producer: int32(p), Seq: n}, nil
}

// Promise is a producer's delivery guarantee.
type Promise int

const (
	// AtLeastOnce is a producer that retries after a lost response, and so may duplicate and
	// reorder records.
	AtLeastOnce Promise = iota
	// InOrderOnce is a producer whose records appear at most once and, within a partition, in
	// order. It is idempotent, or it never retries and waits for each response.
	InOrderOnce
)

// Kind classifies a [Violation].
type Kind string

// Kinds of violations in the logs.
const (
	Lost          Kind = "lost"           // acknowledged, but not at its offset
	Changed       Kind = "changed"        // an offset shows another record than it did
	Duplicate     Kind = "duplicate"      // one record at two offsets
	Reordered     Kind = "reordered"      // a producer's records changed order
	Unknown       Kind = "unknown"        // no producer sent this record
	Hole          Kind = "hole"           // offsets are not dense
	WatermarkBack Kind = "watermark back" // a high watermark went back, or ran ahead of the log
	CommitBack    Kind = "commit back"    // a committed offset went back
	WrongResume   Kind = "wrong resume"   // a group did not start where it had committed
	AckTwice      Kind = "acked twice"    // one offset was given to two records
)

// Violation is a broken guarantee.
type Violation struct {
	Kind      Kind      `json:"kind"`
	Partition Partition `json:"partition"` // zero if it is not about one
	Offset    int64     `json:"offset"`
	Detail    string    `json:"detail"`
}

// String returns a sentence.
func (v Violation) String() string {
	if v.Partition.Topic == "" {
		return fmt.Sprintf("%s: %s", v.Kind, v.Detail)
	}
	return fmt.Sprintf("%s: %v offset %d: %s", v.Kind, v.Partition, v.Offset, v.Detail)
}

// History is what happened so far. All methods are goroutine-safe.
type History struct {
	mu         sync.Mutex
	producers  []producer
	partitions map[Partition]*partition
	groups     map[groupPartition]*commits
	seen       map[groupPartition]*groupSeen
	failed     map[Value]bool
	violations []Violation
	acks       int
	commits    int
}

type producer struct {
	promise Promise
	sent    int64
}

// partition holds the responses that clients received about one partition.
type partition struct {
	acked      []Value          // by offset; zero: nothing was acknowledged there
	delivered  []Value          // by offset; zero: nothing was delivered from there
	watermarks map[string]int64 // by observer, the last one seen
}

type groupPartition struct {
	group string
	Partition
}

// commits is what is known of a committed offset.
type commits struct {
	floor   int64   // the highest one acknowledged
	highest int64   // the highest one tried
	tried   []int64 // those that may be committed now
}

// New returns an empty history.
func New() *History {
	return &History{
		partitions: make(map[Partition]*partition), groups: make(map[groupPartition]*commits),
		seen: make(map[groupPartition]*groupSeen), failed: make(map[Value]bool),
	}
}

// AddProducer returns the number of a new producer.
func (h *History) AddProducer(p Promise) int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.producers = append(h.producers, producer{promise: p})
	return int32(len(h.producers))
}

// Sent notes that the producer is about to send one more record and returns
// its value. The order of calls is the order of the producer's records.
func (h *History) Sent(producer int32) Value {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := &h.producers[producer-1]
	p.sent++
	return Value{Producer: producer, Seq: p.sent}
}

// Acked notes that v was acknowledged at an offset.
func (h *History) Acked(p Partition, offset int64, v Value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acks++
	if offset < 0 {
		h.violate(Lost, p, offset, "%v was acknowledged without an offset", v)
		return
	}
	part := h.partition(p)
	before := set(&part.acked, offset, v)
	if before != (Value{}) {
		h.violate(AckTwice, p, offset, "the offset was acknowledged for both %v and %v", before, v)
	}
}

// Acks returns how many records were acknowledged.
func (h *History) Acks() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.acks
}

// Delivered records that a consumer received v. An offset must never show another value later.
func (h *History) Delivered(p Partition, offset int64, v Value) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := set(&h.partition(p).delivered, offset, v)
	if before != (Value{}) && before != v {
		h.violate(Changed, p, offset, "delivered %v, and later %v", before, v)
	}
}

// Watermark records a high watermark that an observer saw. Calls for one observer and partition
// must be in the order of non-overlapping observations. Observers are not compared with each other.
func (h *History) Watermark(observer string, p Partition, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	part := h.partition(p)
	if before := part.watermarks[observer]; offset < before {
		h.violate(WatermarkBack, p, offset, "%s had already seen high watermark %d", observer, before)
		return
	}
	part.watermarks[observer] = offset
}

// Served records a whole log as one node served it. Every later read must agree at each offset.
func (h *History) Served(p Partition, entries []Entry) {
	for _, e := range entries {
		h.Delivered(p, e.Offset, e.Value)
	}
}

func (h *History) partition(p Partition) *partition {
	part := h.partitions[p]
	if part == nil {
		part = &partition{watermarks: make(map[string]int64)}
		h.partitions[p] = part
	}
	return part
}

func (h *History) group(group string, p Partition) *commits {
	key := groupPartition{group, p}
	c := h.groups[key]
	if c == nil {
		c = &commits{}
		h.groups[key] = c
	}
	return c
}

func (h *History) violate(k Kind, p Partition, offset int64, format string, args ...any) {
	h.violations = append(h.violations, Violation{Kind: k, Partition: p, Offset: offset, Detail: fmt.Sprintf(format, args...)})
}

// set stores v at an offset and returns what was there.
func set(values *[]Value, offset int64, v Value) Value {
	for int64(len(*values)) <= offset {
		*values = append(*values, Value{})
	}
	before := (*values)[offset]
	(*values)[offset] = v
	return before
}
