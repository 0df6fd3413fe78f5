package handlers

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/control/leaders"
	"chronik/actors/runtime"
	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/protocol"
)

// Metadata is how handlers read and change the cluster's metadata.
type Metadata interface {
	// Image returns the image as this node has it, which may be old; never nil.
	Image() *metafsm.Image
	// Confirm returns once Image has everything that was changed at any node before
	// the call.
	Confirm(ctx context.Context) error
	// Propose applies a command; see metadata.Client.
	Propose(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error)
}

// Coordinators routes group requests to the actor that owns the group.
type Coordinators interface {
	// Handle answers a group request through reply, exactly once, now or
	// later, from any goroutine.
	Handle(req kmsg.Request, client Client, reply func(kmsg.Response))
}

// Client describes who sent a request.
type Client struct {
	ID   string
	Host string
	// Guard belongs to a TxnOffsetCommit whose transaction was verified, see groupfsm.Call.
	Guard uint64
}

// Config holds the settings that handlers need.
type Config struct {
	BrokerID          int32
	MaxLevel          uint32 // highest level that this node supports
	AutoCreateTopics  bool
	DefaultPartitions int32
	OffsetsPartitions int32 // of __consumer_offsets
	Placement         placement.Params
	FetchBytesMax     int // hard cap of one fetch response
	// ResponseBytes is the memory for the records of all fetch responses that clients
	// have not taken yet. The less is left of it, the shorter are further ones.
	ResponseBytes int64
	// Rack is the node's, empty for none. RackAware has consumers that name their
	// rack read from followers there.
	Rack      string
	RackAware bool
	// DataDir is what DescribeLogDirs calls the node's directory.
	DataDir string
	// BrokerConfigs are the broker's settings for DescribeConfigs, by name.
	BrokerConfigs map[string]string
	// BackupSecrets returns the secrets that decrypt credentials in backups. The first one
	// encrypts. It may be nil.
	BackupSecrets func() []metafsm.Secret
	// PlaintextListeners are the names of the listeners with the protocol PLAINTEXT.
	PlaintextListeners []string
}

// Options configure a [Handler].
type Options struct {
	Config     Config
	Metadata   Metadata
	Partitions *partition.Table
	// Leaders knows who leads the shards that are not hosted here.
	Leaders *leaders.Table
	Shards  Shards
	// Settling tells if a shard has lost its leader a moment ago, so that a new
	// one is to be expected soon. The leader is the one that this node knows, -1
	// if it knows none. nil means never.
	Settling func(shardID uint64, leader int32) bool
	// Controller returns the broker id of the node that leads the metadata
	// shard, -1 if it is not known.
	Controller   func() int32
	Coordinators Coordinators
	// Transactions is nil where none are served.
	Transactions Transactions
	ProducerIDs  ProducerIDs
	// Authorizer returns the authorizer of the current access policy. If it is nil or returns nil,
	// ACLs are not enforced.
	Authorizer func() *authz.Authorizer
	// DiskUsage returns the size of the disk that holds the data directory and
	// what can still be written, in bytes; false if that cannot be told.
	DiskUsage func() (total, usable int64, ok bool)
	// Now is the clock.
	Now        func() time.Time
	Audit      *audit.Log // nil: there is none
	Logger     zerolog.Logger
	Registerer prometheus.Registerer
}

// ProducerIDs gives out producer ids.
type ProducerIDs interface {
	// Next returns an id that was never given out in this cluster.
	Next(ctx context.Context) (int64, error)
}

// Handler serves the requests of all connections. It implements conn.Handler.
type Handler struct {
	opts     Options
	apis     map[protocol.APIKey]served
	metrics  *metrics
	sessions sessionIDs
	missed   *commit.Missed

	// denials tells what clients may not do, a few times a minute: they try it again and again.
	denials zerolog.Logger

	turns   *runtime.Credits // of requests for many partitions
	fetches sync.Pool        // of *fetchCall
	buffers sync.Pool        // of *fetchBuffers

	misdirected atomic.Int64
	unsent      atomic.Int64 // bytes of records in fetch responses, see fetchCall.hold
}

// served is an API with its own metrics, found before a request needs them.
type served struct {
	*API
	requests prometheus.Counter
	failed   prometheus.Counter
	seconds  prometheus.Observer
}

var _ conn.Handler = (*Handler)(nil)

// New creates the handler.
func New(opts Options) *Handler {
	h := &Handler{
		opts: opts, apis: make(map[protocol.APIKey]served), metrics: newMetrics(opts.Registerer), missed: commit.NewMissed(time.Now),
		denials: opts.Logger.Sample(&zerolog.BurstSampler{Burst: 10, Period: time.Minute}), turns: newTurns(),
	}
	h.fetches.New = newFetchCall
	for i := range table {
		key := table[i].Key
		name := key.String()
		h.apis[key] = served{&table[i], h.metrics.requests.WithLabelValues(name), h.metrics.failed.WithLabelValues(name), h.metrics.seconds.WithLabelValues(name)}
	}
	for _, e := range clusterErrors {
		h.metrics.errors.WithLabelValues(e.Message) // from 0, so that the first one is an increase
	}
	return h
}

// Serve implements conn.Handler.
func (h *Handler) Serve(r *conn.Request) error {
	api, ok := h.apis[r.Header.Key]
	if !ok {
		return &conn.ProtocolError{Err: fmt.Errorf("API %v (%d) is not served", r.Header.Key, int16(r.Header.Key))}
	}
	if !api.declared() {
		return undeclaredError(api.Key)
	}
	api.requests.Inc()
	r.Seconds = api.seconds
	if r.Header.Version < api.Min || r.Header.Version > api.Max {
		if api.Key == protocol.ApiVersions {
			return h.answerUnsupportedApiVersions(r)
		}
		return &conn.ProtocolError{Err: fmt.Errorf("%v version %d, served are %d to %d",
			api.Key, r.Header.Version, api.Min, api.Max)}
	}
	if api.raw != nil {
		return api.raw(h, r)
	}
	req, err := protocol.DecodeRequest(api.Key, r.Header.Version, r.Body)
	if err != nil {
		return &conn.ProtocolError{Err: err}
	}
	if h.deniesWhole(r, api.API) {
		resp := h.wholeRefusal(req)
		if resp == nil {
			return &conn.ProtocolError{Err: fmt.Errorf("%v is denied, and its response has no field for the error", api.Key)}
		}
		h.respond(r, resp)
		return nil
	}
	if api.async != nil {
		api.async(h, r, req)
		return nil
	}
	resp, err := api.sync(h, r, req)
	if err != nil {
		return err
	}
	h.respond(r, resp)
	return nil
}

// respond encodes and sends a response.
func (h *Handler) respond(r *conn.Request, resp kmsg.Response) {
	h.opts.Audit.Answered(r, resp)
	h.answered(r, anyErrorCode(resp, isClusterFault))
	resp.SetVersion(r.Header.Version)
	r.Respond(protocol.AppendResponseFrame(r.Scratch(), r.Header.CorrelationID, resp))
}

// clientOf describes the sender of a request.
func clientOf(r *conn.Request) Client {
	host := r.Conn.RemoteAddr().String()
	return Client{ID: string(r.Header.ClientID), Host: "/" + hostOnly(host)}
}

const (
	// requestTimeout is how long a request that names no timeout may take. Clients give up
	// after 30 s.
	requestTimeout = 20 * time.Second
	// longestTimeout is how long one may take at most.
	longestTimeout = 30 * time.Second
)

// within returns a context for work that a request waits for on its
// connection's goroutine.
func within(r *conn.Request, timeoutMs int32) (context.Context, context.CancelFunc) {
	d := time.Duration(timeoutMs) * time.Millisecond
	if d <= 0 {
		d = requestTimeout
	}
	d = min(d, longestTimeout)
	return context.WithTimeout(r.Conn.Context(), d)
}

type metrics struct {
	requests *prometheus.CounterVec
	failed   *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	errors   *prometheus.CounterVec
	produced prometheus.Counter
	produceB prometheus.Counter
	fetchedB prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "requests_total", Help: "Requests received, by API.",
		}, []string{"api"}),
		failed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "failed_requests_total",
			Help: "Requests that met an error which is the cluster's and not the client's, by API.",
		}, []string{"api"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "request_seconds",
			Help:    "Time from a request's last byte to its response's, by API. Fetch, JoinGroup and SyncGroup include what they wait for.",
			Buckets: []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10},
		}, []string{"api"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "errors_total", Help: "Errors answered to clients, by Kafka error. One request may meet many.",
		}, []string{"error"}),
		produced: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "produced_records_total", Help: "Records acknowledged to producers.",
		}),
		produceB: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "produced_bytes_total", Help: "Record batch bytes acknowledged to producers.",
		}),
		fetchedB: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "fetched_bytes_total", Help: "Record batch bytes sent to consumers.",
		}),
	}
	reg.MustRegister(m.requests, m.failed, m.seconds, m.errors, m.produced, m.produceB, m.fetchedB)
	return m
}

func hostOnly(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}
