// Package producer is a minimal Kafka producer for load tests on one topic. It uses as little CPU
// as possible, because it often shares a machine with the broker: a record is copied once, into its
// batch, and outcomes are reported per batch.
//
// It preserves order within a partition, pipelines requests, follows leader changes and retries
// requests that got no response. It never times a record out; that is up to the caller.
package producer

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/batch"
)

// Config configures a Producer.
type Config struct {
	Topic      string
	Partitions int
	ClientID   string
	// Acks is Kafka's: -1 for all in-sync replicas, 1 for the leader, 0 for none.
	Acks int16
	// ID and Epoch identify an idempotent producer (KIP-98). With ID -1, retries may duplicate and
	// reorder records.
	ID    int64
	Epoch int16
	Codec batch.Codec
	// Linger is how long a record waits for others at most.
	Linger time.Duration
	// BatchBytes bounds a batch before compression.
	BatchBytes int
	// Began is the origin of all times given as durations.
	Began time.Time
	// Leaders returns the address of each partition's leader, empty if it has
	// none. It is called again, after a pause, until all that are needed are known.
	Leaders func(context.Context) ([]string, error)
	// Dial connects to a broker. If nil, plain TCP is used.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Done receives the outcome of each batch. Calls for one partition are sequential and in order.
	Done func(Outcome)
}

// Outcome is what became of a batch.
type Outcome struct {
	Partition int32
	// Offset is that of the first record, -1 with acks 0.
	Offset  int64
	Records int
	Bytes   int // of keys and values
	// Due lists the records' scheduled send times, in order. It is valid until Done returns.
	Due []Due
	// Err is set if the broker rejected the batch with an error that is not retried.
	Err error
}

// Due is a number of consecutive records with the same scheduled send time.
type Due struct {
	At      time.Duration
	Records int
}

const (
	// inFlight is the maximum number of requests in flight per broker. A broker deduplicates only
	// that many of an idempotent producer's latest batches per partition.
	inFlight = 5
	// requestBytes bounds a request, but for its last batch.
	requestBytes = 4 << 20
)

// Producer writes to a topic. Produce and Flush are for one goroutine at a time.
type Producer struct {
	cfg    Config
	zeroMs int64
	stop   context.CancelFunc
	wg     sync.WaitGroup
	moved  chan struct{} // signals that a partition has no connection

	mu    sync.Mutex
	parts []partition
	conns map[string]*conn // by address
	free  []*pending
}

type partition struct {
	conn   *conn      // to the leader; nil: it has to be found
	open   *pending   // takes records
	closed []*pending // wait to be sent, in order
	flying int        // batches in flight
	// again holds the batches to retry and all later ones. They are resent in order once none is in
	// flight.
	again    []*pending
	listed   bool // in conn.ready
	sequence int32
}

// pending is a batch on its way.
type pending struct {
	partition int32
	producer  batch.Producer
	builder   batch.Builder
	encoded   batch.Batch // once it was sent
	bytes     int
	due       []Due
}

// New returns a producer, which begins to connect. Close must be called.
func New(cfg Config) *Producer {
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &Producer{
		cfg: cfg, zeroMs: cfg.Began.UnixMilli(), stop: stop, moved: make(chan struct{}, 1),
		parts: make([]partition, cfg.Partitions), conns: make(map[string]*conn),
	}
	p.lookForLeaders()
	p.wg.Go(func() { p.findLeaders(ctx) })
	return p
}

// Close ends all connections. Records without an outcome get none.
func (p *Producer) Close() {
	p.stop()
	p.wg.Wait()
}

// Produce adds a record to its partition's batch. Key and value are copied. The
// error is [batch.ErrFull] if no batch can hold it.
func (p *Producer) Produce(partition int32, due time.Duration, key, value []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	part := &p.parts[partition]
	b := part.open
	if b != nil && b.builder.Len()+len(key)+len(value)+recordOverhead > p.cfg.BatchBytes {
		p.seal(part)
		part.hurry()
		b = nil
	}
	if b == nil {
		b = p.newPending(part, partition)
		part.open = b
	}
	if err := b.builder.Append(p.zeroMs+due.Milliseconds(), key, value); err != nil {
		return err
	}
	b.bytes += len(key) + len(value)
	if n := len(b.due); n > 0 && b.due[n-1].At == due {
		b.due[n-1].Records++
	} else {
		b.due = append(b.due, Due{due, 1})
	}
	p.list(part, partition)
	return nil
}

// recordOverhead is what a record takes beside key and value, at most.
const recordOverhead = 32

func (p *Producer) newPending(part *partition, index int32) *pending {
	b := &pending{}
	if n := len(p.free); n > 0 {
		b, p.free = p.free[n-1], p.free[:n-1]
	}
	b.partition, b.encoded, b.bytes, b.due = index, nil, 0, b.due[:0]
	opts := batch.Options{Codec: p.cfg.Codec, LeaderEpoch: -1}
	if p.cfg.ID >= 0 {
		b.producer = batch.Producer{ID: p.cfg.ID, Epoch: p.cfg.Epoch, BaseSequence: part.sequence}
		opts.Producer = &b.producer
	}
	b.builder.Reset(opts)
	return b
}

// seal ends the batch that takes records.
func (p *Producer) seal(part *partition) {
	part.closed = append(part.closed, part.open)
	part.sequence = batch.AddSequence(part.sequence, int32(part.open.builder.NumRecords()))
	part.open = nil
}

// hurry sends the partition's batches without waiting for linger.
func (part *partition) hurry() {
	if part.conn != nil {
		part.conn.urgent = true
		part.conn.awake()
	}
}

// Flush sends all batches without waiting for linger.
func (p *Producer) Flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.parts {
		if p.parts[i].open != nil {
			p.seal(&p.parts[i])
			p.parts[i].hurry()
		}
	}
}

// list lets a partition's connection know that it has something to send.
func (p *Producer) list(part *partition, index int32) {
	if part.listed || len(part.again) > 0 || (part.open == nil && len(part.closed) == 0) {
		return
	}
	if part.conn == nil {
		p.lookForLeaders()
		return
	}
	part.listed = true
	part.conn.ready = append(part.conn.ready, index)
	if len(part.conn.ready) == 1 {
		part.conn.awake()
	}
}

// finish handles the response to a batch.
func (p *Producer) finish(b *pending, offset int64, err error) {
	p.mu.Lock()
	part := &p.parts[b.partition]
	repeat := retriable(err)
	if len(part.again) > 0 && p.cfg.ID >= 0 {
		// Either the previous batch caused its rejection, or the broker will deduplicate it.
		// Retrying keeps outcomes in order.
		repeat = true
	}
	p.mu.Unlock()
	if !repeat {
		p.cfg.Done(Outcome{Partition: b.partition, Offset: offset, Records: b.builder.NumRecords(), Bytes: b.bytes, Due: b.due, Err: err})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	part.flying--
	if repeat {
		part.again = append(part.again, b)
	} else {
		p.free = append(p.free, b)
	}
	if part.flying == 0 && len(part.again) > 0 {
		part.closed = append(part.again, part.closed...)
		part.again = nil
		part.disconnect()
		p.lookForLeaders()
	}
}

// disconnect makes a partition look for its leader.
func (part *partition) disconnect() { part.conn, part.listed = nil, false }

// encode builds the batch, once. Codecs do not fail: they write to memory.
func (b *pending) encode() {
	if b.encoded != nil {
		return
	}
	encoded, err := b.builder.Build()
	if err != nil {
		panic(err)
	}
	b.encoded = encoded
}

// errLost is the outcome of a batch that was in flight when its connection closed.
var errLost = errors.New("connection lost")

func retriable(err error) bool {
	code := (*kerr.Error)(nil)
	return errors.Is(err, errLost) || errors.As(err, &code) && code.Retriable
}
