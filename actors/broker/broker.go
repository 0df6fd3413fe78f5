package broker

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/rs/zerolog"

	"chronik/actors/health/doctor"
	"chronik/actors/node"
	"chronik/actors/node/datadir"
	"chronik/actors/node/lifecycle"
	"chronik/actors/runtime"
	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/handlers"
	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/quota"
	"chronik/actors/serve/sasl/oauth"
	"chronik/cluster/metafsm"
)

// ExitStorage is the process's exit code after a fatal storage error
// (EX_IOERR of sysexits.h).
const ExitStorage = 74

// Addrs are the addresses that a node is bound to.
type Addrs struct {
	Kafka, Admin, Raft, Gossip string // Kafka is the address of the first listener
	Listeners                  []Listener
}

// Broker is a running node, connected to the process's network, disk and clock.
type Broker struct {
	cfg      Config
	log      zerolog.Logger
	logLevel logLevel
	registry *prometheus.Registry
	addrs    Addrs

	node    *node.Node
	net     network
	storage storage
	servers servers
	certs   certificates
	policy  policyState
	audit   *audit.Log      // nil if the audit log is off
	tokens  *oauth.Verifier // nil without OAuth
	quotas  *quota.Manager
	chaos   seams
	memory  doctor.Memory // see memoryFacts

	abortStart context.CancelCauseFunc // aborts the startup
	fatal      chan error
}

// servers are the node's listeners.
type servers struct {
	kafka     []*conn.Server // one for each listener
	handler   *handlers.Handler
	admin     *httpapi.Server
	kafkaLns  []net.Listener
	adminLn   net.Listener
	budget    *conn.Budget
	wg        sync.WaitGroup
	advertise []metafsm.Listener
}

// Start starts a node and returns when it serves Kafka clients. ctx bounds only the startup. The
// error is written for operators and may wrap [ErrDataDirInUse], a *[FormatError] or a
// *[StorageError].
func Start(ctx context.Context, cfg Config) (*Broker, error) {
	cfg.EnsureDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if warning := cfg.MemoryWarning(); warning != "" {
		cfg.Logger.Warn().Msg(warning + "; lower --memory")
	}
	for {
		b, err := startOnce(ctx, cfg)
		why := lifecycle.RestartReason(err)
		if why == "" || ctx.Err() != nil {
			return b, err
		}
		cfg.Logger.Warn().Msg(why)
	}
}

func startOnce(ctx context.Context, cfg Config) (*Broker, error) {
	b := &Broker{cfg: cfg, registry: prometheus.NewRegistry(), fatal: make(chan error, 1)}
	b.log = b.logLevel.control(&cfg.Logger)
	b.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	ctx, b.abortStart = context.WithCancelCause(ctx)
	defer b.abortStart(nil)
	b.openSeams()
	b.node = node.New(b.ports(), b.settings())
	b.quotas = b.newQuotas()
	if err := b.startUnlessHalted(ctx); err != nil {
		err = b.startError(err)
		b.abandon()
		return nil, err
	}
	return b, nil
}

// haltGrace is how long startup gets to return after Raft has halted. It returns quickly unless it
// is waiting for Raft itself.
const haltGrace = 2 * time.Second

// startUnlessHalted runs start, and returns even if a failure halts Raft while start is calling it.
func (b *Broker) startUnlessHalted(ctx context.Context) error {
	started := make(chan error, 1)
	go func() { started <- b.start(ctx) }()
	select {
	case err := <-started:
		return err
	case <-b.node.Halted():
	}
	select {
	case err := <-started:
		return err
	case <-time.After(haltGrace):
		return errHalted
	}
}

// startError returns the root cause of a failed startup. A fatal error takes precedence over the
// errors that it caused.
func (b *Broker) startError(err error) error {
	failed := false
	select {
	case err = <-b.fatal:
		failed = b.node.Failed() && !IsNewer(err)
	default:
	}
	if failed || errors.Is(err, syscall.EIO) {
		return &StorageError{Err: err}
	}
	return err
}

func (b *Broker) start(ctx context.Context) (err error) {
	if b.certs, err = openCertificates(&b.cfg); err != nil {
		return err
	}
	if err := b.openTokens(); err != nil {
		return err
	}
	if err := b.listen(); err != nil { // before a new data directory is created
		// The process that has the ports often uses the same directory, which is the more useful
		// error.
		return cmp.Or(datadir.InUse(b.cfg.FS, b.cfg.DataDir), err)
	}
	b.node.Listeners = b.servers.advertise
	if err := b.makeAuditDir(); err != nil {
		return err
	}
	if err := b.node.Open(); err != nil {
		return err
	}
	if err := b.openAudit(); err != nil {
		return err
	}
	b.node.System = runtime.NewSystem(runtime.Options{Name: "node", Logger: b.log, Registerer: b.registry, Clock: b.node.Clock, OnGiveUp: b.node.Monitor.ActorGaveUp})
	b.loadPolicy()
	b.serveAdmin()
	if b.cfg.OnAnswering != nil {
		b.cfg.OnAnswering(b.addrs)
	}
	if err := b.startNetwork(ctx); err != nil {
		return err
	}
	b.watchCerts(b.node.Living) // early, because startup may be waiting for new certificates
	b.servers.wg.Go(b.followReload)
	if err := b.startChaos(); err != nil {
		return err
	}
	if err := b.node.Start(ctx); err != nil {
		return err
	}
	if err := b.startPolicy(ctx); err != nil {
		return err
	}
	if err := b.openPorts(); err != nil {
		return err
	}
	b.serveKafka()
	b.logUnauthenticated()
	b.node.Serve()
	return nil
}

// ended reports a fatal error to the broker's owner and aborts a startup in progress.
func (b *Broker) ended(err error) {
	b.fatal <- err
	b.abortStart(err)
}

// Fatal delivers the error that stops the node from running: [ErrRemoved], [ErrSuperseded],
// [ErrNameTaken], [ErrActorGaveUp], an error for which [IsNewer] is true, or a storage failure.
// After a storage failure, Close may not return and the process must soon exit with [ExitStorage].
func (b *Broker) Fatal() <-chan error { return b.fatal }

// Addrs returns the addresses that the node listens on.
func (b *Broker) Addrs() Addrs { return b.addrs }

// ClusterID returns the cluster's id.
func (b *Broker) ClusterID() string { return b.node.ClusterID() }

// NodeID returns the node's broker id.
func (b *Broker) NodeID() int32 { return b.node.ID() }

// Close shuts the node down gracefully within Config.ShutdownTimeout. See [node.Node.Stop] for the
// steps.
func (b *Broker) Close(ctx context.Context) error {
	begin := time.Now()
	b.storage.pace.hurry.Store(true)
	b.tokens.Close() // first, so that no request waits for keys
	err := b.node.Stop(ctx, node.Steps{
		Clients:  []node.Step{{Name: "clients", Do: b.redirectClients}, {Name: "listeners", Do: b.stopKafka}},
		Requests: []node.Step{{Name: "requests", Do: b.awaitRequests}},
		Leave:    []node.Step{{Name: "network", Do: b.net.leave}},
		Last:     []node.Step{{Name: "raft", Do: b.closeRaft}, {Name: "links", Do: b.net.links.Load().Close}, {Name: "admin", Do: b.servers.admin.Close}},
	})
	b.audit.Close()
	b.servers.wg.Wait()
	if b.finishes(b.node.AwaitJobs, nil) && !b.node.Failed() {
		b.node.Dir.Close()
	}
	b.log.Info().Dur("took", time.Since(begin)).Msg("stopped")
	return err
}

// abandon releases the resources of a failed startup.
func (b *Broker) abandon() {
	b.tokens.Close()
	b.node.Cease()
	ctx, cancel := context.WithTimeout(context.Background(), b.cfg.ShutdownTimeout)
	defer cancel()
	if b.servers.admin != nil { // before its listener is closed
		b.servers.admin.Close(ctx) //nolint:errcheck // the start's error is reported
	}
	b.closePorts()
	b.net.leave(ctx) //nolint:errcheck // the start's error is reported
	if b.node.System != nil {
		b.node.System.Shutdown(ctx) //nolint:errcheck // the start's error is reported
	}
	if links := b.net.links.Load(); links != nil {
		links.Close(ctx) //nolint:errcheck // the start's error is reported
	}
	b.audit.Close()
	var up <-chan time.Time
	if b.node.Failed() { // the disk may hang
		up = time.After(b.cfg.ShutdownTimeout)
	}
	closed := b.finishes(func() {
		b.storage.close() //nolint:errcheck // the start's error is reported
		b.node.AwaitJobs()
	}, up)
	if closed && b.node.Dir != nil {
		b.node.Dir.Close()
	}
}
