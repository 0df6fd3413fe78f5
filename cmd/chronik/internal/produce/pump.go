package produce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

// producer submits records to a client and counts the outcomes.
type producer struct {
	client      *kgo.Client
	bar         *progressbar.ProgressBar
	acks        bool         // the broker returns offsets
	partitioner *partitioner // nil if no record names its partition

	txn *txnWriter // nil without transactions

	deliveryTimeout time.Duration   // 0 if the client enforces the timeout
	delivery        context.Context //nolint:containedctx // see deliveryContext, guarded by gate
	begun           time.Time       // when delivery was created, guarded by gate

	failed    chan struct{} // closed at the first failure
	gate      sync.Mutex    // held while a record is submitted
	submitted int64         // records, guarded by gate
	last      int64         // line of the last submitted record, guarded by gate
	ended     bool          // the input has reached EOF, guarded by gate

	mu    sync.Mutex
	sum   Summary
	parts map[int32]*ProducedPartition
	first error // of the first record that failed
	open  openLines

	line    int64 // input line of the record that caused the failure
	longest int   // its size, if it was too large
}

// Summary is what produce --json prints.
type Summary struct {
	Topic        string              `json:"topic"`
	Acknowledged int64               `json:"acknowledged"`
	Failed       int64               `json:"failed"`
	Bytes        int64               `json:"bytes"`
	Seconds      float64             `json:"seconds"`
	Transactions *int64              `json:"transactions,omitempty"` // committed
	Aborted      *int64              `json:"aborted,omitempty"`      // records of the uncommitted transaction
	NextLine     *int64              `json:"next_line"`
	Partitions   []ProducedPartition `json:"partitions"`
}

// ProducedPartition describes the records written to one partition, in JSON output.
type ProducedPartition struct {
	Partition   int32  `json:"partition"`
	Records     int64  `json:"records"`
	FirstOffset *int64 `json:"first_offset"`
	LastOffset  *int64 `json:"last_offset"`
}

func newProducer(c *kgo.Client, bar *progressbar.ProgressBar, topic string, acks bool) *producer {
	return &producer{
		client: c, bar: bar, acks: acks, failed: make(chan struct{}),
		sum: Summary{Topic: topic}, parts: make(map[int32]*ProducedPartition),
	}
}

// pump produces the records that next returns with their line numbers, until next returns io.EOF, a
// record fails or ctx is done. It then waits for the outcome of every submitted record. The
// returned error does not include failed records; see [producer.failure].
func (p *producer) pump(ctx context.Context, next func() (*kgo.Record, int64, error)) error {
	reading, stop := context.WithCancel(ctx)
	defer stop()
	// In-flight records get flushTimeout to complete after ctx is done.
	delivery, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushTimeout, giveUp) })()
	ended := make(chan error, 1)
	go func() { ended <- p.read(reading, delivery, next) }()
	var err error
	select {
	case err = <-ended:
	case <-p.failed:
	case <-ctx.Done():
		err = errors.New("interrupted before the end of the input")
	}
	stop()
	// A reader that is blocked on stdin cannot be woken. Once it acquires the gate, it sees that it
	// must stop.
	p.gate.Lock()
	defer p.gate.Unlock()
	p.client.Flush(delivery) //nolint:errcheck // unknown reports unfinished records
	if n := p.unknown(); n > 0 && delivery.Err() != nil {
		err = errors.Join(err, fmt.Errorf("the outcome of %s is unknown: the broker did not respond within %v",
			cli.Count(n, "record"), flushTimeout))
	}
	how := kgo.TryAbort
	if err == nil && p.ended && p.failure() == nil {
		how = kgo.TryCommit
	}
	err = errors.Join(err, p.endTxn(how))
	p.bar.Finish() //nolint:errcheck // progress only
	return err
}

// read produces what next returns until reading is done.
func (p *producer) read(reading, delivery context.Context, next func() (*kgo.Record, int64, error)) error {
	for {
		r, line, err := next()
		if errors.Is(err, io.EOF) {
			p.gate.Lock()
			p.ended = true
			p.gate.Unlock()
			return nil
		}
		if err != nil {
			return err
		}
		if ok, err := p.submit(reading, delivery, r, line); !ok {
			return err
		}
	}
}

// submit passes a record to the client unless reading is done. It blocks while the client's buffer
// is full.
func (p *producer) submit(reading, delivery context.Context, r *kgo.Record, line int64) (ok bool, err error) {
	p.gate.Lock()
	defer p.gate.Unlock()
	if reading.Err() != nil {
		return false, nil
	}
	if err := p.begin(); err != nil {
		return false, err
	}
	p.submitted++
	p.last = line
	p.mu.Lock()
	number := p.open.add(line)
	p.mu.Unlock()
	p.client.Produce(p.deliveryContext(delivery), r, func(r *kgo.Record, err error) { p.done(r, number, line, err) })
	if p.txn == nil {
		return true, nil
	}
	p.txn.open++
	err = p.commitFull(delivery)
	return err == nil, err
}

// deliveryContext returns the context that limits the retries of the next record. The client's own
// timeout would count from the record's timestamp, which may be old. Records of the same second
// share a context.
func (p *producer) deliveryContext(delivery context.Context) context.Context {
	if p.deliveryTimeout == 0 {
		return delivery
	}
	if now := time.Now(); p.delivery == nil || now.Sub(p.begun) > time.Second {
		ctx, cancel := context.WithTimeout(delivery, p.deliveryTimeout)
		context.AfterFunc(delivery, cancel)
		p.delivery, p.begun = ctx, now
	}
	return p.delivery
}

// openLines holds the line numbers of submitted records, from the first unacknowledged one on.
type openLines struct {
	first int64   // number of the first record
	lines []int64 // 0 for one that is acknowledged
}

func (o *openLines) add(line int64) (number int64) {
	o.lines = append(o.lines, line)
	return o.first + int64(len(o.lines)) - 1
}

func (o *openLines) acknowledged(number int64) {
	o.lines[number-o.first] = 0
	for len(o.lines) > 0 && o.lines[0] == 0 {
		o.lines, o.first = o.lines[1:], o.first+1
	}
}

// nextLine returns the first unacknowledged line, or 0 if the whole input is acknowledged.
func (p *producer) nextLine() int64 {
	p.gate.Lock()
	defer p.gate.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case len(p.open.lines) > 0:
		return p.open.lines[0]
	case p.ended:
		return 0
	}
	return p.last + 1
}

// unknown returns the number of records that were neither acknowledged nor rejected. The caller
// holds the gate.
func (p *producer) unknown() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.submitted - p.sum.Acknowledged - p.sum.Failed
}

// done is called by the client for each record, by one goroutine at a time.
func (p *producer) done(r *kgo.Record, number, line int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrAborting) {
		return // The record may have been sent, so its outcome is unknown.
	}
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("not acknowledged within %v (see --delivery-timeout)", p.deliveryTimeout)
		}
		if p.partitioner != nil && p.partitioner.missing(r) != nil {
			err = p.partitioner.missing(r)
		}
		p.sum.Failed++
		if p.first == nil {
			p.first, p.line = err, line
			close(p.failed)
		}
		// If a batch is too large, report its longest record.
		if n := len(r.Key) + len(r.Value); errors.Is(err, kerr.MessageTooLarge) && n > p.longest {
			p.line, p.longest = line, n
		}
		return
	}
	if p.txn == nil {
		p.open.acknowledged(number)
	}
	part := p.parts[r.Partition]
	if part == nil {
		part = &ProducedPartition{Partition: r.Partition}
		p.parts[r.Partition] = part
	}
	part.Records++
	if p.acks {
		part.add(r.Offset)
	}
	size := len(r.Key) + len(r.Value)
	p.sum.Acknowledged++
	p.sum.Bytes += int64(size)
	p.bar.Add(size) //nolint:errcheck // progress only
	if p.sum.Acknowledged%progressEvery == 0 {
		p.bar.Describe(cli.Count(p.sum.Acknowledged, "record"))
	}
}

func (p *ProducedPartition) add(offset int64) {
	if p.FirstOffset == nil {
		p.FirstOffset, p.LastOffset = new(offset), new(offset)
	}
	*p.FirstOffset = min(*p.FirstOffset, offset)
	*p.LastOffset = max(*p.LastOffset, offset)
}

// failure returns the error of the records that failed, nil if none did.
func (p *producer) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.first == nil {
		return nil
	}
	size := ""
	if p.longest > 0 {
		size = fmt.Sprintf(" with %d bytes", p.longest)
	}
	cause := cli.TopicError(p.sum.Topic, cli.Denied(p.first, cli.OnTopic(cli.ToWrite, p.sum.Topic), cli.OnTxn(cli.ToWrite)), "")
	if errors.Is(cause, kerr.TopicAuthorizationFailed) {
		cause = fmt.Errorf("%w; a topic that does not exist yet also needs CREATE", cause)
	}
	return fmt.Errorf("%s failed because of line %d%s: %w", cli.Count(p.sum.Failed, "record"), p.line, size, cause)
}

func (p *producer) summary(took time.Duration) Summary {
	next := p.nextLine()
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.sum
	s.Seconds = took.Seconds()
	if next > 0 {
		s.NextLine = &next
	}
	s.Partitions = []ProducedPartition{}
	for _, part := range p.parts {
		s.Partitions = append(s.Partitions, *part)
	}
	slices.SortFunc(s.Partitions, func(a, b ProducedPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return s
}

// String returns the summary in one line.
func (s Summary) String() string {
	rate := float64(s.Acknowledged) / max(s.Seconds, 1e-3)
	in := ""
	if s.Transactions != nil {
		in = " in " + cli.Count(*s.Transactions, "transaction")
	}
	return fmt.Sprintf("%s acknowledged%s, %d failed, %d bytes in %.2f s (%.0f records/s)",
		cli.Count(s.Acknowledged, "record"), in, s.Failed, s.Bytes, s.Seconds, rate)
}

// progressEvery is the number of records between two updates of the displayed count.
const progressEvery = 1000

// newProgress returns a progress bar. It is visible only if out is a terminal and the input is not
// typed.
func newProgress(out io.Writer, typed bool) *progressbar.ProgressBar {
	return progressbar.NewOptions64(-1,
		progressbar.OptionSetDescription("producing"), progressbar.OptionSetWriter(out),
		progressbar.OptionShowBytes(true), progressbar.OptionSetElapsedTime(true),
		progressbar.OptionThrottle(100*time.Millisecond), progressbar.OptionClearOnFinish(),
		progressbar.OptionSetVisibility(cli.OnTerminal(out) && !typed))
}
