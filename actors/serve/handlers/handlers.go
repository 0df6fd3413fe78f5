package handlers

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/control/leaders"
	"chronik/actors/runtime"
	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	metering "chronik/actors/serve/quota"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/cluster/topicconfig"
	"chronik/protocol"
)

// Metadata is how handlers read and change the cluster's metadata.
type Metadata interface {
	// Image returns this node's image, which may be stale. It is never nil.
	Image() *metafsm.Image
	// Confirm returns once Image includes every change that completed on any node before the call.
	Confirm(ctx context.Context) error
	// Propose applies a command; see metadata.Client.
	Propose(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error)
}

// Coordinators routes group requests to the actor that owns the group.
type Coordinators interface {
	// Handle calls reply exactly once, now or later, from any goroutine.
	Handle(req kmsg.Request, client Client, reply func(kmsg.Response))
}

// Client describes the sender of a request.
type Client struct {
	ID   string
	Host string
	// Guard belongs to a TxnOffsetCommit whose transaction was verified, see groupfsm.Call.
	Guard uint64
	// MayDescribe is the client's permission on topics, see groupfsm.Call.
	MayDescribe func(topic string) bool
}

// Config holds the settings that handlers need.
type Config struct {
	BrokerID          int32
	MaxLevel          uint32 // highest level that this node supports
	AutoCreateTopics  bool
	DefaultPartitions int32
	CoordinatorTopics map[int8]CoordinatorTopic // by FindCoordinator key type
	Placement         placement.Params
	FetchBytesMax     int // hard cap of one fetch response
	// ResponseBytes is the memory for the records of all unsent fetch responses. Responses shrink
	// as it fills up.
	ResponseBytes int64
	// Rack is the node's rack, if any. RackAware lets consumers read from followers in their rack.
	Rack      string
	RackAware bool
	// DataDir is the directory name that DescribeLogDirs returns.
	DataDir string
	// BrokerConfigs are the broker's settings for DescribeConfigs, by name.
	BrokerConfigs map[string]string
	// Consumer has the bounds of group configurations.
	Consumer topicconfig.Consumer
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
	// Leaders tracks the leaders of shards, including those not hosted here.
	Leaders *leaders.Table
	Shards  Shards
	// Settling reports whether a shard has just lost its leader, so that a new one is expected
	// soon. leader is the one that this node knows, or -1. A nil function means never.
	Settling func(shardID uint64, leader int32) bool
	// Controller returns the broker id of the node that leads the metadata
	// shard, -1 if it is not known.
	Controller   func() int32
	Coordinators Coordinators
	// Transactions may be nil only if the feature level is too low for transactions.
	Transactions Transactions
	ProducerIDs  ProducerIDs
	// Authorizer returns the authorizer of the current access policy. If it is nil or returns nil,
	// ACLs are not enforced.
	Authorizer func() *authz.Authorizer
	// Quotas enforces client quotas. It may be nil.
	Quotas *metering.Manager
	// DiskUsage returns the total and usable bytes of the data directory's disk; ok is false if
	// they are unknown.
	DiskUsage func() (total, usable int64, ok bool)
	// LogLevel is the level of the root logger. It may be nil.
	LogLevel LogLevel
	// Now is the clock.
	Now        func() time.Time
	Audit      *audit.Log // may be nil
	Logger     zerolog.Logger
	Registerer prometheus.Registerer
}

// ProducerIDs allocates producer ids.
type ProducerIDs interface {
	// Next returns an id that is unique in the cluster's lifetime.
	Next(ctx context.Context) (int64, error)
}

// Handler serves the requests of all connections. It implements conn.Handler.
type Handler struct {
	opts     Options
	apis     map[protocol.APIKey]served
	metrics  *metrics
	sessions sessionIDs
	missed   *commit.Missed
	activity activity

	// denials logs only a few ACL denials per minute, because clients retry them.
	denials zerolog.Logger

	turns   *runtime.Credits // of requests for many partitions
	fetches sync.Pool        // of *fetchCall
	buffers sync.Pool        // of *fetchBuffers

	misdirected atomic.Int64
	unsent      atomic.Int64 // bytes of records in fetch responses, see fetchCall.hold
}

// served is a table row with its metrics resolved in advance.
type served struct {
	*API
	invalid  error // see API.validate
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
		h.register(&table[i])
	}
	for _, e := range clusterErrors {
		h.metrics.errors.WithLabelValues(e.Message) // start at 0, so that the first error is an increase
	}
	return h
}

func (h *Handler) register(api *API) {
	m, name := h.metrics, api.Key.String()
	h.apis[api.Key] = served{api, api.validate(), m.requests.WithLabelValues(name), m.failed.WithLabelValues(name), m.seconds.WithLabelValues(name)}
}

// Serve implements conn.Handler.
func (h *Handler) Serve(r *conn.Request) error {
	api, ok := h.apis[r.Header.Key]
	if !ok {
		return r.UnsupportedAPI()
	}
	if api.invalid != nil {
		return &conn.ProtocolError{Err: api.invalid}
	}
	api.requests.Inc()
	r.Seconds = api.seconds
	if r.Header.Version < api.Min || r.Header.Version > api.Max {
		if api.badVersion != nil {
			return api.badVersion(h, r)
		}
		return r.UnsupportedVersion(api.Min, api.Max)
	}
	if index := h.opts.Quotas.Index(); index != nil && !Unmuted(api.Key) {
		return h.serveMetered(r, api.API, index)
	}
	return h.serve(r, api.API)
}

// serve decodes and serves a request of a supported version.
func (h *Handler) serve(r *conn.Request, api *API) error {
	if api.raw != nil {
		return api.raw(h, r)
	}
	req, err := protocol.DecodeRequest(api.Key, r.Header.Version, r.Body)
	if err != nil {
		return &conn.ProtocolError{Err: err}
	}
	h.dispatch(r, api, req)
	return nil
}

// dispatch authorizes a decoded request, checks the feature level and runs the API's handler.
func (h *Handler) dispatch(r *conn.Request, api *API, req kmsg.Request) {
	if h.deniesWhole(r, api) {
		h.respond(r, api.fail(req, h.count(kerr.ClusterAuthorizationFailed)))
		return
	}
	if api.prepare != nil {
		if resp := api.prepare(h, r, req); resp != nil {
			h.respond(r, resp)
			return
		}
	}
	switch rest := h.authorize(r, api, req); {
	case rest.answer != nil:
		h.respondAuthorized(r, rest, rest.answer)
	case api.levelError != nil && h.opts.Metadata.Image().Level() < api.Level:
		h.respondAuthorized(r, rest, api.fail(req, api.levelError.Code))
	case api.forward != nil:
		api.forward(&coordinated{h, api, req, rest}, r)
	case api.async != nil:
		api.async(h, r, req)
	default:
		h.respond(r, api.sync(h, r, req))
	}
}

// respond encodes and sends a response.
func (h *Handler) respond(r *conn.Request, resp kmsg.Response) {
	h.opts.Audit.Answered(r, &h.apis[r.Header.Key].audit, resp)
	h.answered(r, anyErrorCode(resp, isClusterFault))
	resp.SetVersion(r.Header.Version)
	setThrottle(r, resp)
	r.Respond(protocol.AppendResponseFrame(r.Scratch(), r.Header.CorrelationID, resp))
}

// clientOf describes the sender of a request.
func clientOf(r *conn.Request) Client {
	return Client{ID: string(r.Header.ClientID), Host: r.Conn.Host()}
}

const (
	// requestTimeout applies to a request without its own timeout. Clients give up after 30 s.
	requestTimeout = 20 * time.Second
	// longestTimeout caps the timeout that a request specifies.
	longestTimeout = 30 * time.Second
)

// within returns the context for a wait on the connection's goroutine.
func within(r *conn.Request, timeoutMs int32) (context.Context, context.CancelFunc) {
	d := time.Duration(timeoutMs) * time.Millisecond
	if d <= 0 {
		d = requestTimeout
	}
	d = min(d, longestTimeout)
	ctx, cancel := context.WithTimeout(r.Conn.Context(), d)
	if w := beginWait(r); w.m != nil {
		return ctx, func() { cancel(); w.end() }
	}
	return ctx, cancel
}
