// Package start implements "chronik start": it reads the settings and runs a node.
package start

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/broker"
	"chronik/actors/chaos"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/heap"
	"chronik/wal"
)

const startHelp = `Run a node. SIGTERM or SIGINT shuts it down gracefully; a second signal exits
immediately.

Every flag can also be set as an environment variable (CHRONIK_KAFKA_ADDR for
--kafka-addr) or as a key (kafka-addr) in the YAML file of --config. A flag
overrides a variable, and a variable overrides the file. An unknown key is an
error. --check prints the resulting settings and starts nothing.

When the node serves Kafka clients, it prints one line with its bound addresses
to stdout; port 0 picks a free port. It may still be catching up: wait for that
with 'chronik doctor ready'. The log goes to stderr.

  chronik ready kafka=127.0.0.1:9092 admin=127.0.0.1:9644 raft=127.0.0.1:9192
      gossip=127.0.0.1:9193 cluster_id=… node_id=1 took=60ms

Without --join, a new node forms a single-node cluster. To form a cluster of three,
start each node with --expect 3 and with --join set to the gossip address of any of
them. Later nodes need only --join. If --join names another machine, the Kafka, Raft
and gossip addresses default to the local address that reaches it, not 127.0.0.1.
A new node joins only a cluster that it finds through --join, and never one with a
different --cluster-name. Once a node is a member, --expect has no effect.

The node derives GOMEMLIMIT from --memory and keeps GOGC at 50 or more: after a
burst, it releases memory at 200 MB a minute. Set either variable to override this.

SIGHUP reloads --gossip-keys and all certificate files, and nothing else. To rotate
a gossip key without downtime, append the new key on all nodes, then move it to the
first line, then remove the old key.

Exit codes: 0 graceful shutdown, 1 failure, 2 usage error, 74 storage failure
(corrupt data, or a disk that failed or hung).`

// Command returns the start command. With --chaos, the node kills or pauses itself through process.
func Command(process chaos.Process) *cobra.Command {
	s := settings{node: broker.Config{ChaosProcess: process}}
	var check bool
	cmd := &cobra.Command{
		Use: "start", Short: "Run a node", GroupID: cli.GroupNode,
		Long: startHelp,
		Example: `  chronik start
  chronik start --data-dir /var/lib/chronik --kafka-addr 0.0.0.0:9092 --advertise-kafka-addr broker1:9092
  chronik start --expect 3 --join host1:9193
  chronik start --config /etc/chronik.yaml --log-level debug
  chronik start --config /etc/chronik.yaml --check
  CHRONIK_KAFKA_ADDR=127.0.0.1:0 chronik start`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			begin := time.Now()
			// A log collector may restart. The next log line must not kill the node.
			signal.Ignore(syscall.SIGPIPE)
			from, err := load(cmd.Flags(), os.Environ())
			s.keepSecured(from)
			err = errors.Join(err, s.defaultAudit(from))
			if check {
				return s.check(cmd, from, err)
			}
			if err != nil {
				return err
			}
			cfg, err := s.brokerConfig(cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			for _, name := range from.unknown {
				line := cfg.Logger.Warn().Str("variable", name)
				if meant := from.meant[name]; meant != "" {
					line = line.Str("did_you_mean", meant)
				} else if hint := from.hints[name]; hint != "" {
					line = line.Str("hint", hint)
				}
				line.Msg("ignoring unknown environment variable")
			}
			return withFailureMarker(cmd.Context(), s.failureMarker, &cfg.Logger, func() error {
				return s.serveSecured(cmd.Context(), cfg, cmd.OutOrStdout(), begin)
			})
		},
	}
	s.add(cmd.Flags())
	cmd.SetFlagErrorFunc(flagError)
	cmd.Flags().BoolVar(&check, "check", false, "print every setting with its source, report all problems and exit without starting")
	return cmd
}

// serve runs a node until a signal stops it or its storage fails.
func serve(ctx context.Context, cfg broker.Config, out io.Writer, begin time.Time) error {
	defer heap.SetUp(cfg.MemoryBytes)()
	signals, end := cli.StopSignals()
	defer end()
	// Handle SIGHUP from the start, even without key files, so that it never kills the node.
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	defer signal.Stop(reload)
	cfg.Reload = reload
	for {
		err := serveOnce(ctx, cfg, out, signals, begin)
		if !errors.Is(err, broker.ErrSuperseded) {
			return err
		}
		cfg.Logger.Warn().Err(err).Msg("restarting the node")
		begin = time.Now()
	}
}

// serveOnce runs a node once. It returns broker.ErrSuperseded if the node must be restarted.
func serveOnce(ctx context.Context, cfg broker.Config, out io.Writer, signals <-chan os.Signal, begin time.Time) error {
	cfg.OnAnswering = func(a broker.Addrs) {
		notifyState(cfg, "READY=1\nSTATUS=waiting for the cluster, http://"+a.Admin+"/ready has the reason")
	}
	b, err := startBroker(ctx, cfg, signals)
	if err != nil || b == nil {
		return startError(cfg, err)
	}
	a := b.Addrs()
	var more strings.Builder
	for _, l := range a.Listeners[1:] {
		fmt.Fprintf(&more, " kafka.%s=%s", l.Name, l.Addr)
	}
	notifyState(cfg, "STATUS=serving Kafka clients at "+a.Kafka)
	fmt.Fprintf(out, "chronik ready kafka=%s%s admin=%s raft=%s gossip=%s cluster_id=%s node_id=%d took=%v\n",
		a.Kafka, more.String(), a.Admin, a.Raft, a.Gossip, b.ClusterID(), b.NodeID(), time.Since(begin).Round(time.Millisecond))
	if err := untilStopped(b, cfg, signals); errors.Is(err, broker.ErrSuperseded) {
		return errors.Join(err, b.Close(ctx))
	} else if err != nil {
		return fatal(err)
	}
	notifyState(cfg, "STOPPING=1\nSTATUS=stopping")
	closed := make(chan error, 1)
	go func() { closed <- b.Close(ctx) }()
	select {
	case err := <-closed:
		if err != nil {
			return fmt.Errorf("graceful shutdown failed; no acknowledged data is lost: %w", err)
		}
		return nil
	case err := <-b.Fatal():
		return fatal(err)
	case <-signals:
		return errors.New("shutdown aborted by a second signal")
	}
}

// untilStopped returns nil after a stop signal, or the node's fatal error.
func untilStopped(b *broker.Broker, cfg broker.Config, signals <-chan os.Signal) error {
	select {
	case s := <-signals:
		cfg.Logger.Info().Stringer("signal", s).Msg("stopping")
		return nil
	case err := <-b.Fatal():
		return err
	}
}

// startBroker starts a node. A signal aborts the startup; both results are then nil.
func startBroker(ctx context.Context, cfg broker.Config, signals <-chan os.Signal) (*broker.Broker, error) {
	type started struct {
		b   *broker.Broker
		err error
	}
	start, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan started, 1)
	go func() {
		b, err := broker.Start(start, cfg)
		result <- started{b, err}
	}()
	select {
	case r := <-result:
		return r.b, r.err
	case s := <-signals:
		cfg.Logger.Info().Stringer("signal", s).Msg("stopping during startup")
		cancel()
	}
	select {
	case r := <-result:
		if r.b != nil {
			return nil, r.b.Close(ctx)
		}
		return nil, nil
	case <-signals:
		return nil, errors.New("shutdown aborted by a second signal")
	}
}

// startError explains why a node did not start.
func startError(cfg broker.Config, err error) error {
	var (
		storage *broker.StorageError
		damage  *wal.CorruptionError
	)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, broker.ErrDataDirInUse):
		return fmt.Errorf("data directory %s is in use by another process; stop that one or choose another with --data-dir", cfg.DataDir)
	case errors.As(err, &storage), errors.As(err, &damage):
		return cli.StorageFailure(err)
	}
	return explainResources(err)
}

// fatal treats a fatal error as a storage failure, unless the cluster rejected the node or a bug
// stopped it.
func fatal(err error) error {
	if errors.Is(err, broker.ErrRemoved) || errors.Is(err, broker.ErrSuperseded) || errors.Is(err, broker.ErrNameTaken) ||
		errors.Is(err, broker.ErrActorGaveUp) || broker.IsNewer(err) {
		return err
	}
	return cli.StorageFailure(err)
}
