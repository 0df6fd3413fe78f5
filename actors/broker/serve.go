package broker

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/actors/node/core"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/handlers"
	"chronik/actors/serve/httpapi"
	"chronik/actors/serve/httpapi/admin"
	"chronik/actors/serve/sasl"
	"chronik/cluster/metafsm"
)

func (b *Broker) serveAdmin() {
	x := b.node.Monitor
	b.registerInfoMetrics()
	routes := admin.Routes(admin.Options{
		Ready: x.NotReady, Serving: x.NotServing, Degraded: b.degraded, Health: x.Unhealthy,
		Gatherer: b.registry, Cluster: x.Cluster, Diagnosis: x.Diagnosis, PeerDiagnosis: x.PeerDiagnosis, Overview: x.Overview,
		Change: b.node.Change, CanStop: b.node.CanStop, Chaos: b.chaosAgent, Topics: b.node.Integrity.Topics, Compare: b.node.Integrity.Compare,
		Invite: b.invite, Rotation: b.rotationStatus, Policies: policyPort{b}, Group: b.node.Inquirer.Group, GroupFacts: b.node.Inquirer.Facts,
	})
	b.servers.admin = httpapi.New(httpapi.Options{
		Routes: routes, Names: b.hostNames(), Access: b.adminAccess(), ConnsMax: adminConnsMax(maxOpenFiles()),
	}, b.servers.adminLn)
	b.servers.wg.Go(func() {
		if err := b.servers.admin.Serve(); err != nil {
			b.log.Error().Err(err).Msg("admin listener failed")
		}
	})
}

// degraded lists what this node does not serve although it is ready.
func (b *Broker) degraded() []string {
	out := b.node.Monitor.Degraded()
	if b.node.Ready.Load() { // discovery may not exist earlier
		if foreign := b.net.discovery.Foreign(); foreign != "" {
			out = append(out, foreign)
		}
	}
	return append(out, b.node.Integrity.Offline()...)
}

// shardsPort gives handlers the shards' Raft groups.
type shardsPort struct{ *core.Node }

// ReadIndex implements handlers.Shards.
func (p shardsPort) ReadIndex(ctx context.Context, shardID uint64) error {
	return p.Raft.ReadIndex(ctx, shardID)
}

// metadataPort gives handlers the node's metadata.
type metadataPort struct{ *core.Node }

func (m metadataPort) Image() *metafsm.Image { return m.Node.Image.Load() }

func (m metadataPort) Propose(ctx context.Context, cmd metafsm.Command) (metafsm.Result, error) {
	return m.Client().Propose(ctx, cmd)
}

func (b *Broker) serveKafka() {
	conns := connsMax(maxOpenFiles(), b.cfg.MemoryBytes, len(b.servers.kafkaLns))
	budget := conn.NewBudget(b.cfg.RequestBytes, conns*len(b.servers.kafkaLns))
	b.servers.budget = budget
	gauge := func(name, help string, value func() int64) {
		b.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "chronik", Subsystem: "conn", Name: name, Help: help,
		}, func() float64 { return float64(value()) }))
	}
	gauge("request_bytes", "Bytes of large requests in flight in the fullest class (with records, without records, or very large). At the limit, further requests wait.", budget.Fullest)
	gauge("request_bytes_limit", "Limit on the bytes of large requests in flight, per class.", budget.Capacity)
	gauge("held_request_bytes", "Bytes of all requests that the node holds, including small and waiting ones.", budget.InUse)
	gauge("unread_bytes", "Bytes of responses that clients have not read. Above a limit, the node closes connections that read nothing.", budget.Unread)
	h := handlers.New(handlers.Options{
		Config: handlers.Config{
			BrokerID: b.node.ID(), MaxLevel: b.cfg.MaxLevel, AutoCreateTopics: !b.cfg.NoAutoCreateTopics,
			DefaultPartitions: b.cfg.DefaultPartitions, CoordinatorTopics: b.node.Coordinators.Topics(),
			Placement: b.node.Placement(), FetchBytesMax: fetchBytesMax,
			ResponseBytes: b.cfg.MemoryBytes / 8,
			Rack:          b.cfg.Rack, RackAware: b.cfg.ReplicaSelector == SelectRackAware, Consumer: b.cfg.Consumer,
			DataDir: b.dataDir(), BrokerConfigs: b.brokerConfigs(), BackupSecrets: b.backupSecrets, PlaintextListeners: b.cfg.plaintextListeners(),
		},
		Metadata: metadataPort{b.node.Node}, Partitions: &b.node.Table, Leaders: &b.node.Leaders, Shards: shardsPort{b.node.Node}, Controller: b.node.ControllerID,
		Settling:     b.node.Settling,
		Quotas:       b.quotas,
		DiskUsage:    b.diskUsage,
		LogLevel:     &b.logLevel,
		Coordinators: b.node.Coordinators.Groups, Transactions: b.node.Coordinators.Txns,
		Authorizer: b.authorizer, ProducerIDs: &b.node.Coordinators.Txns.IDs, Now: b.node.Clock.Latest, Audit: b.audit, Logger: b.log, Registerer: b.registry,
	})
	b.servers.handler = h
	b.node.Inquirer.Handler.Store(h)
	metrics := conn.NewMetrics(b.registry)
	gate := sasl.New(sasl.Options{Next: h, Image: b.node.Image.Load, Mechanisms: b.cfg.Login.Mechanisms, Tokens: b.tokens, Lifetime: b.cfg.Login.Lifetime, Audit: b.audit})
	for i, ln := range b.servers.kafkaLns {
		l, handler := &b.cfg.Listeners[i], conn.Handler(h)
		if l.usesSASL() {
			handler = gate
		}
		s := conn.NewServer(conn.Options{
			Name: l.Name, TLS: b.clientTLS(l), Login: l.usesSASL(), FrameBytesMax: b.requestBytesMax(), CutBytesMax: kafkaRequestMax,
			ConnsMax: conns, Weigh: handlers.Weigh, Connect: b.quotas.Connect, Unmuted: handlers.Unmuted,
			Faults: b.chaos.conns, Logger: b.log.With().Str("component", "conn").Logger(),
		}, ln, handler, budget, metrics)
		b.servers.kafka = append(b.servers.kafka, s)
		b.servers.wg.Go(func() {
			if err := s.Serve(); err != nil {
				b.log.Error().Err(err).Str("listener", b.cfg.Listeners[i].Name).Msg("kafka listener failed")
			}
		})
	}
}

// connsMax returns the connection limit of each listener. Half of the open file limit is reserved
// for storage and peers: a node that cannot open its own files must exit, and its clients would
// then overload the next node. Buffers and stacks of all connections get a quarter of the memory
// budget.
func connsMax(files int, memory int64, listeners int) int {
	const connBytes = 32 << 10
	return max(1, min(20_000, files/2/listeners, int(memory/4/connBytes)/listeners))
}

// redirectClients polls at most redirectTicks times, and stops after redirectQuiet consecutive
// polls without a misdirected request. It counts polls instead of time, so that a stall of the node
// is not mistaken for idle clients.
const (
	redirectTick  = 50 * time.Millisecond
	redirectTicks = 60
	redirectQuiet = 10
)

// redirectClients keeps serving after leadership has moved, so that clients learn the new leaders
// from the error responses. A client that finds a closed port must refresh its metadata, which some
// do only every 5 s. This is best effort: running out of time is not an error.
func (b *Broker) redirectClients(ctx context.Context) error {
	stays := func(n *metafsm.Broker) bool { return !b.node.IsStopping(n.ID) }
	if b.servers.handler == nil || !slices.ContainsFunc(b.node.Image.Load().Brokers(), stays) {
		return nil // no other node remains
	}
	tick := time.NewTicker(redirectTick)
	defer tick.Stop()
	seen, quiet := b.servers.handler.Misdirected(), 0
	for range redirectTicks {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		quiet++
		if n := b.servers.handler.Misdirected(); n != seen {
			seen, quiet = n, 0
		}
		if quiet == redirectQuiet {
			return nil
		}
	}
	return nil
}

func (b *Broker) stopKafka(context.Context) error {
	for _, s := range b.servers.kafka {
		s.Stop()
	}
	return nil
}

// awaitRequests waits for the responses to the requests in flight.
func (b *Broker) awaitRequests(ctx context.Context) error {
	var errs []error
	for _, s := range b.servers.kafka {
		errs = append(errs, s.Wait(ctx))
	}
	return errors.Join(errs...)
}

// fetchBytesMax bounds the record bytes of one fetch response.
const fetchBytesMax = 64 << 20

// dataDir returns the absolute path of the data directory, for clients on other machines.
func (b *Broker) dataDir() string {
	abs, err := filepath.Abs(b.cfg.DataDir)
	if err != nil {
		return b.cfg.DataDir
	}
	return abs
}

func (b *Broker) diskUsage() (total, usable int64, ok bool) {
	u, err := b.cfg.FS.DiskUsage(b.cfg.DataDir)
	return int64(u.TotalBytes), int64(u.AvailBytes), err == nil && u.TotalBytes > 0
}

func hostName() string {
	name, err := os.Hostname()
	if err != nil {
		return "localhost"
	}
	return name
}
