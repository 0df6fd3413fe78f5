// Command jetstream benchmarks NATS JetStream the way "chronik bench" benchmarks a Kafka broker. It
// reads the messages back to verify them, and prints the result in the same JSON format. It is a
// separate module, so that Chronik does not depend on NATS.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// load is what to do. One stream stands for one partition.
type load struct {
	url                     string
	streams, replicas, size int
	clients, concurrency    int
	warmUp, duration        time.Duration
	run                     string // names the streams
}

// headerBytes is the length of publisher u32, number u64, crc u32.
const headerBytes = 16

func main() {
	l := &load{run: fmt.Sprintf("bench%08x", rand.Uint32())}
	flag.StringVar(&l.url, "url", "nats://127.0.0.1:4222", "server")
	flag.IntVar(&l.streams, "streams", 16, "streams")
	flag.IntVar(&l.replicas, "replicas", 1, "replicas of each stream")
	flag.IntVar(&l.size, "record-size", 1024, "bytes of a message")
	flag.IntVar(&l.clients, "clients", 1, "connections")
	flag.IntVar(&l.concurrency, "concurrency", 1024, "messages in flight over all connections")
	flag.DurationVar(&l.warmUp, "warm-up", 2*time.Second, "time before anything counts")
	flag.DurationVar(&l.duration, "duration", 10*time.Second, "how long is measured")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := l.measure(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "jetstream:", err)
		os.Exit(1)
	}
}

// patience is how long nothing may be acknowledged.
const patience = 30 * time.Second

// publisher has one connection and publishes to the streams in turn, without
// waiting for one message before it sends the next.
type publisher struct {
	id             int
	js             jetstream.JetStream
	began          time.Time
	sent           []uint64 // by stream
	free           chan *slot
	slots          map[*nats.Msg]*slot
	failed         chan error
	latency        *hdrhistogram.Histogram
	records, bytes int64
}

// slot is a message's memory. It is used again once the message is acknowledged.
type slot struct {
	msg nats.Msg
	due time.Duration
}

func (l *load) stream(i int) string { return fmt.Sprintf("%s-%d", l.run, i) }

func (l *load) measure(ctx context.Context) (err error) {
	if l.size < headerBytes || l.clients < 1 || l.concurrency < l.clients || l.streams < 1 {
		return fmt.Errorf("messages have at least %d bytes, and there is at least one for each connection", headerBytes)
	}
	publishers := make([]*publisher, l.clients)
	for i := range publishers {
		nc, err := nats.Connect(l.url, nats.Timeout(10*time.Second))
		if err != nil {
			return err
		}
		defer nc.Close()
		if publishers[i], err = l.newPublisher(i, nc); err != nil {
			return err
		}
	}
	if err := l.createStreams(ctx, publishers[0].js); err != nil {
		return err
	}
	errs := make([]error, l.clients)
	var wg sync.WaitGroup
	began := time.Now()
	for i, p := range publishers {
		p.began = began
		wg.Go(func() { errs[i] = l.publish(ctx, p) })
	}
	l.mark(ctx, began)
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	verified, err := l.readBack(ctx, publishers)
	if err != nil {
		return err
	}
	return l.print(publishers, verified)
}

// mark prints a line when the measurement begins and another when it ends, so that the caller can
// monitor the server in between.
func (l *load) mark(ctx context.Context, began time.Time) {
	for _, at := range []time.Duration{l.warmUp, l.warmUp + l.duration} {
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(began.Add(at))):
			fmt.Println("now")
		}
	}
}

func (l *load) newPublisher(id int, nc *nats.Conn) (_ *publisher, err error) {
	window := l.concurrency / l.clients
	p := &publisher{
		id: id, sent: make([]uint64, l.streams), free: make(chan *slot, window), slots: make(map[*nats.Msg]*slot), failed: make(chan error, 1),
		latency: hdrhistogram.New(1, time.Hour.Microseconds(), 3),
	}
	for range window {
		s := &slot{msg: nats.Msg{Data: make([]byte, l.size)}}
		for i := range s.msg.Data {
			s.msg.Data[i] = byte(rand.Uint32())
		}
		p.slots[&s.msg] = s
		p.free <- s
	}
	p.js, err = jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(window),
		jetstream.WithPublishAsyncAckHandler(func(_ jetstream.JetStream, m *nats.Msg, _ *jetstream.PubAck) { l.acked(p, p.slots[m]) }),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) {
			select {
			case p.failed <- err:
			default: // the first one is enough
			}
		}))
	return p, err
}

// createStreams tries for a minute: a new cluster has no leader yet.
func (l *load) createStreams(ctx context.Context, js jetstream.JetStream) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := 0; i < l.streams; {
		c := jetstream.StreamConfig{Name: l.stream(i), Subjects: []string{l.stream(i)}, Replicas: l.replicas, Storage: jetstream.FileStorage}
		one, done := context.WithTimeout(ctx, 5*time.Second)
		_, err := js.CreateOrUpdateStream(one, c)
		done()
		switch {
		case err == nil:
			i++
		case ctx.Err() != nil:
			return fmt.Errorf("create a stream: %w", err)
		default:
			select { // the servers are still choosing their leader
			case <-ctx.Done():
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
	return nil
}

// publish returns when everything that it sent is acknowledged.
func (l *load) publish(ctx context.Context, p *publisher) error {
	for at := p.id % l.streams; ; at = (at + 1) % l.streams {
		s, err := p.take(ctx)
		if err != nil {
			return err
		}
		if s.due = time.Since(p.began); s.due >= l.warmUp+l.duration {
			p.free <- s
			break
		}
		data := s.msg.Data
		binary.BigEndian.PutUint32(data, uint32(p.id))
		binary.BigEndian.PutUint64(data[4:], p.sent[at])
		binary.BigEndian.PutUint32(data[12:], sum(data))
		s.msg.Subject = l.stream(at)
		if _, err := p.js.PublishMsgAsync(&s.msg); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		p.sent[at]++
	}
	for range p.slots {
		if _, err := p.take(ctx); err != nil {
			return err
		}
	}
	return nil
}

// take returns a free slot.
func (p *publisher) take(ctx context.Context) (*slot, error) {
	select {
	case s := <-p.free:
		return s, nil
	default:
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case s := <-p.free:
		return s, nil
	case err := <-p.failed:
		return nil, fmt.Errorf("publish: %w", err)
	case <-timer.C:
		return nil, fmt.Errorf("nothing was acknowledged for %v", patience)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// acked notes an acknowledgement. The client calls it for one after the other.
func (l *load) acked(p *publisher, s *slot) {
	done := time.Since(p.began)
	if s.due >= l.warmUp {
		p.latency.RecordValue(max(1, (done - s.due).Microseconds())) //nolint:errcheck // patience is less than its bound
	}
	if done >= l.warmUp && done < l.warmUp+l.duration {
		p.records++
		p.bytes += int64(l.size)
	}
	p.free <- s
}

func sum(data []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(data[:12]), crc32.IEEETable, data[headerBytes:])
}

// readBack reads every stream and compares: number, order and content.
func (l *load) readBack(ctx context.Context, publishers []*publisher) (int64, error) {
	total := int64(0)
	for i := range l.streams {
		want := uint64(0)
		for _, p := range publishers {
			want += p.sent[i]
		}
		consumer, err := publishers[0].js.OrderedConsumer(ctx, l.stream(i), jetstream.OrderedConsumerConfig{})
		if err != nil {
			return 0, err
		}
		messages, err := consumer.Messages()
		if err != nil {
			return 0, err
		}
		next := make([]uint64, len(publishers))
		for range want {
			m, err := messages.Next(jetstream.NextMaxWait(30 * time.Second))
			if err != nil {
				return 0, fmt.Errorf("read stream %d back: %w", i, err)
			}
			data := m.Data()
			if len(data) != l.size || binary.BigEndian.Uint32(data[12:]) != sum(data) || binary.BigEndian.Uint32(data) >= uint32(len(publishers)) {
				return 0, fmt.Errorf("stream %d: a message is not what was sent", i)
			}
			id, n := binary.BigEndian.Uint32(data), binary.BigEndian.Uint64(data[4:])
			if n != next[id] {
				return 0, fmt.Errorf("stream %d: message %d of publisher %d came, %d was expected", i, n, id, next[id])
			}
			next[id]++
		}
		messages.Stop()
		total += int64(want)
	}
	return total, nil
}

func (l *load) print(publishers []*publisher, verified int64) error {
	h := hdrhistogram.New(1, time.Hour.Microseconds(), 3)
	records, bytes := int64(0), int64(0)
	for _, p := range publishers {
		h.Merge(p.latency)
		records += p.records
		bytes += p.bytes
	}
	if h.TotalCount() < 100 {
		return errors.New("too few samples for percentiles")
	}
	ms := func(q float64) float64 { return float64(h.ValueAtQuantile(q)) / 1000 }
	latency := map[string]any{"p50": ms(50), "p90": ms(90), "p99": ms(99), "p999": nil, "max": float64(h.Max()) / 1000, "mean": h.Mean() / 1000, "samples": h.TotalCount()}
	if h.TotalCount() >= 1000 {
		latency["p999"] = ms(99.9)
	}
	seconds := l.duration.Seconds()
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"workload": "produce", "partitions": l.streams, "record_size": fmt.Sprint(l.size), "clients": l.clients, "concurrency": l.concurrency,
		"seconds": seconds, "records": records, "bytes": bytes, "records_per_second": float64(records) / seconds, "mb_per_second": float64(bytes) / 1e6 / seconds,
		"latency_of": "from publish to its acknowledgement", "latency_ms": latency, "percentiles": []any{}, "series": []any{},
		"verified": map[string]any{"records": verified, "partitions": l.streams},
	})
}
