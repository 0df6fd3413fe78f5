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

const startHelp = `Run a node until SIGTERM or SIGINT stops it cleanly; a second signal ends it at
once.

Every flag can also be given as a variable (CHRONIK_KAFKA_ADDR for --kafka-addr)
or in a YAML file named by --config, whose keys are the flags' names. A flag wins
over a variable, a variable over the file. A key that is not known is an error.
--check prints the settings that come of it, and starts nothing.

When the node serves Kafka clients, it prints one line to stdout with its real
addresses; port 0 picks a free one. It may still be catching up then: wait for that
with 'chronik doctor ready'. The log goes to stderr.

  chronik ready kafka=127.0.0.1:9092 admin=127.0.0.1:9644 raft=127.0.0.1:9192
      gossip=127.0.0.1:9193 cluster_id=… node_id=1 took=60ms

Go's GOMEMLIMIT is set from --memory, and GOGC to 50 or more: after a burst the
node keeps its memory and gives back 200 MB a minute. Either variable, if it is
given, takes the place of that.

A node forms a cluster of its own unless it is told of others. Three nodes that
form one together are started with --expect 3 and with --join naming the gossip
address of any of them; nodes started later need --join alone. If that is on
another machine, addresses that are not given are those on the way there, not
127.0.0.1. A new node joins only a cluster that its --join leads to, and none
with a different --cluster-name. A node that is a member of a cluster stays one:
--expect then has no effect.

SIGHUP reads --gossip-keys and all files of certificates again, and does nothing
else. To change a gossip key without a pause, add the new one as the last line on all
nodes, then make it the first, then remove the old one.

Exit codes: 0 stopped cleanly, 1 failed, 2 wrong usage, 74 the storage failed
(damaged data, or a disk that did not write or did not answer).`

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
			// Who reads the log may go, as a log collector that starts again: a node is not to
			// die of its next line.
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
				line.Msg("variable is not known and has no effect")
			}
			return withFailureMarker(cmd.Context(), s.failureMarker, &cfg.Logger, func() error {
				return s.serveSecured(cmd.Context(), cfg, cmd.OutOrStdout(), begin)
			})
		},
	}
	s.add(cmd.Flags())
	cmd.SetFlagErrorFunc(flagError)
	cmd.Flags().BoolVar(&check, "check", false, "start nothing: print all settings, where each comes from, and what is wrong")
	return cmd
}

// serve runs a node until a signal stops it or its storage fails.
func serve(ctx context.Context, cfg broker.Config, out io.Writer, begin time.Time) error {
	defer heap.SetUp(cfg.MemoryBytes)()
	signals, end := cli.StopSignals()
	defer end()
	// From the beginning, and without keys too: no node is to end by it.
	reload := make(chan os.Signal, 1)
	signal.Notify(reload, syscall.SIGHUP)
	defer signal.Stop(reload)
	cfg.Reload = reload
	for {
		err := serveOnce(ctx, cfg, out, signals, begin)
		if !errors.Is(err, broker.ErrSuperseded) {
			return err
		}
		cfg.Logger.Warn().Err(err).Msg("this node starts again")
		begin = time.Now()
	}
}

// serveOnce is serve until the node must start again, which is
// broker.ErrSuperseded.
func serveOnce(ctx context.Context, cfg broker.Config, out io.Writer, signals <-chan os.Signal, begin time.Time) error {
	cfg.OnAnswering = func(a broker.Addrs) {
		notifyState(cfg, "READY=1\nSTATUS=waiting for the cluster, http://"+a.Admin+"/ready says for what")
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
			return fmt.Errorf("the node did not stop cleanly, nothing acknowledged is lost: %w", err)
		}
		return nil
	case err := <-b.Fatal():
		return fatal(err)
	case <-signals:
		return errors.New("ended at once by a second signal")
	}
}

// untilStopped waits for a signal to stop, which is nil, or for what ends the node.
func untilStopped(b *broker.Broker, cfg broker.Config, signals <-chan os.Signal) error {
	select {
	case s := <-signals:
		cfg.Logger.Info().Stringer("signal", s).Msg("stopping")
		return nil
	case err := <-b.Fatal():
		return err
	}
}

// startBroker starts a node. A signal meanwhile gives up: both results are nil.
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
		cfg.Logger.Info().Stringer("signal", s).Msg("stopping before the start was complete")
		cancel()
	}
	select {
	case r := <-result:
		if r.b != nil {
			return nil, r.b.Close(ctx)
		}
		return nil, nil
	case <-signals:
		return nil, errors.New("ended at once by a second signal")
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

// fatal tells a node that its cluster does not want, or that a bug has stopped, from
// one with a bad disk.
func fatal(err error) error {
	if errors.Is(err, broker.ErrRemoved) || errors.Is(err, broker.ErrSuperseded) || errors.Is(err, broker.ErrNameTaken) ||
		errors.Is(err, broker.ErrActorGaveUp) || broker.IsNewer(err) {
		return err
	}
	return cli.StorageFailure(err)
}
