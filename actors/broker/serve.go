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
		Gatherer: b.registry, Cluster: x.Cluster, Diagnosis: x.Diagnosis, Overview: x.Overview,
		Change: b.node.Change, CanStop: b.node.CanStop, Chaos: b.chaosAgent, Topics: b.node.Integrity.Topics, Compare: b.node.Integrity.Compare,
		Invite: b.invite, Rotation: b.rotationStatus, Policies: policyPort{b},
	})
	b.servers.admin = httpapi.New(httpapi.Options{
		Routes: routes, Names: b.ownNames(), Access: b.adminAccess(), ConnsMax: adminConnsMax(maxOpenFiles()),
	}, b.servers.adminLn)
	b.servers.wg.Go(func() {
		if err := b.servers.admin.Serve(); err != nil {
			b.log.Error().Err(err).Msg("admin listener ended")
		}
	})
}

// degraded names what this node does not serve though it is ready.
func (b *Broker) degraded() []string {
	out := b.node.Monitor.Degraded()
	if b.node.Ready.Load() { // there is no discovery before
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
	gauge("request_bytes", "Bytes of long requests in flight, of the kind that has most: with records, without, and huge ones. At the limit further ones wait.", budget.Fullest)
	gauge("request_bytes_limit", "Bytes of long requests of one kind that may be in flight.", budget.Capacity)
	gauge("held_request_bytes", "Bytes of all requests that the node holds, also short ones and those that wait for something.", budget.InUse)
	gauge("unread_bytes", "Bytes of answers that clients have not taken. When they are too many, connections that take nothing are closed.", budget.Unread)
	h := handlers.New(handlers.Options{
		Config: handlers.Config{
			BrokerID: b.node.ID(), MaxLevel: b.cfg.MaxLevel, AutoCreateTopics: !b.cfg.NoAutoCreateTopics,
			DefaultPartitions: b.cfg.DefaultPartitions, CoordinatorTopics: b.node.Coordinators.Topics(),
			Placement: b.node.Placement(), FetchBytesMax: fetchBytesMax,
			ResponseBytes: b.cfg.MemoryBytes / 8,
			Rack:          b.cfg.Rack, RackAware: b.cfg.ReplicaSelector == SelectRackAware,
			DataDir: b.dataDir(), BrokerConfigs: b.brokerConfigs(), BackupSecrets: b.backupSecrets, PlaintextListeners: b.cfg.plaintextListeners(),
		},
		Metadata: metadataPort{b.node.Node}, Partitions: &b.node.Table, Leaders: &b.node.Leaders, Shards: shardsPort{b.node.Node}, Controller: b.node.ControllerID,
		Settling:     b.node.Settling,
		DiskUsage:    b.diskUsage,
		Coordinators: b.node.Coordinators.Groups, Transactions: b.node.Coordinators.Txns,
		Authorizer: b.authorizer, ProducerIDs: &b.node.Coordinators.Txns.IDs, Now: b.node.Clock.Latest, Audit: b.audit, Logger: b.log, Registerer: b.registry,
	})
	b.servers.handler = h
	metrics := conn.NewMetrics(b.registry)
	gate := sasl.New(sasl.Options{Next: h, Image: b.node.Image.Load, Mechanisms: b.cfg.Login.Mechanisms, Tokens: b.tokens, Lifetime: b.cfg.Login.Lifetime, Audit: b.audit})
	for i, ln := range b.servers.kafkaLns {
		l, handler := &b.cfg.Listeners[i], conn.Handler(h)
		if l.asksForLogin() {
			handler = gate
		}
		s := conn.NewServer(conn.Options{
			Name: l.Name, TLS: b.clientTLS(l), Login: l.asksForLogin(), FrameBytesMax: b.requestBytesMax(), CutBytesMax: kafkaRequestMax,
			ConnsMax: conns, Weigh: handlers.Weigh,
			Faults: b.chaos.conns, Logger: b.log.With().Str("component", "conn").Logger(),
		}, ln, handler, budget, metrics)
		b.servers.kafka = append(b.servers.kafka, s)
		b.servers.wg.Go(func() {
			if err := s.Serve(); err != nil {
				b.log.Error().Err(err).Str("listener", b.cfg.Listeners[i].Name).Msg("kafka listener ended")
			}
		})
	}
}

// connsMax returns how many clients may be connected to each of some listeners, by how
// many descriptors the process may have. Half of them are for files and other nodes: a
// node that cannot open a file of its own has to end, and clients then go on to the next. All
// of them have a quarter of the memory for their buffers and stacks.
func connsMax(files int, memory int64, listeners int) int {
	const connBytes = 32 << 10
	return max(1, min(20_000, files/2/listeners, int(memory/4/connBytes)/listeners))
}

// Times of redirectClients, which looks redirectTicks times at most, and until
// redirectQuiet looks in a row find nothing new. They are counted so that a node
// that stood still takes that for no silence of its clients.
const (
	redirectTick  = 50 * time.Millisecond
	redirectTicks = 60
	redirectQuiet = 10
)

// redirectClients goes on serving after the leaders have gone to other nodes, so
// that clients who ask here for them are told where they are. Who finds a closed
// port instead has to ask for the metadata, and some clients do that only every 5 s. It is
// a courtesy: a stop without time for it is none the worse.
func (b *Broker) redirectClients(ctx context.Context) error {
	stays := func(n *metafsm.Broker) bool { return !b.node.IsStopping(n.ID) }
	if b.servers.handler == nil || !slices.ContainsFunc(b.node.Image.Load().Brokers(), stays) {
		return nil // there is nobody else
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

// awaitRequests waits until the requests under way are answered.
func (b *Broker) awaitRequests(ctx context.Context) error {
	var errs []error
	for _, s := range b.servers.kafka {
		errs = append(errs, s.Wait(ctx))
	}
	return errors.Join(errs...)
}

// fetchBytesMax bounds the record bytes of one fetch response.
const fetchBytesMax = 64 << 20

// dataDir returns the data directory for people on other machines.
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
