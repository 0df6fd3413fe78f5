package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Protocols of a consumer.
const (
	eager       = "eager"       // classic, with the range assignor
	cooperative = "cooperative" // classic, with the cooperative-sticky assignor
	modern      = "consumer"    // KIP-848
)

// Record values that make a consumer misbehave.
const (
	crash = "crash" // the process exits immediately
	fail  = "fail"  // the process closes the consumer and exits
	block = "block" // processing never ends
)

// consumer configures a consumer process of any library. The zero value has the usual defaults.
type consumer struct {
	client, instance string
	// session applies to the classic protocol. poll is max.poll.interval.ms, or the rebalance timeout.
	session, poll time.Duration
	readCommitted bool
	// work is the time per record, and batch the most records per poll.
	work  time.Duration
	batch int
	// sync commits after each poll instead of automatically.
	sync bool
	// renew creates a new consumer for each poll.
	renew bool
}

// args returns the arguments that the programs of all libraries understand.
func (c consumer) args(s *stage) []string {
	commit, isolation := "auto", "read_uncommitted"
	if c.sync {
		commit = "sync"
	}
	if c.readCommitted {
		isolation = "read_committed"
	}
	return strings.Fields(fmt.Sprintf(
		"bootstrap=%s group=%s topic=%[2]s protocol=%s client=%s instance=%s session=%d poll=%d isolation=%s work=%d batch=%d commit=%s renew=%t",
		strings.Join(s.seeds, ","), s.name, s.protocol, cmp.Or(c.client, s.library), c.instance, cmp.Or(c.session, 45*time.Second).Milliseconds(),
		cmp.Or(c.poll, 5*time.Minute).Milliseconds(), isolation, c.work.Milliseconds(), cmp.Or(c.batch, 500), commit, c.renew))
}

type arguments map[string]string

func (a arguments) number(name string) int {
	n, _ := strconv.Atoi(a[name])
	return n
}

func (a arguments) duration(name string) time.Duration {
	return time.Duration(a.number(name)) * time.Millisecond
}

// runConsumer is the franz-go consumer. It stops when its input is closed.
func runConsumer(args []string) error {
	a := make(arguments)
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		a[name] = value
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(a["bootstrap"], ",")...), kgo.ConsumerGroup(a["group"]), kgo.ConsumeTopics(a["topic"]), kgo.ClientID(a["client"]),
		kgo.SessionTimeout(a.duration("session")), kgo.RebalanceTimeout(a.duration("poll")),
	}
	for _, o := range []struct {
		used bool
		opt  kgo.Opt
	}{
		{a["protocol"] == eager, kgo.Balancers(kgo.RangeBalancer())},
		{a["protocol"] == modern, kgo.ServerSideBalancer()},
		{a["instance"] != "", kgo.InstanceID(a["instance"])},
		{a["isolation"] == "read_committed", kgo.FetchIsolationLevel(kgo.ReadCommitted())},
		{a["commit"] == "sync", kgo.DisableAutoCommit()},
		{a["commit"] == "sync", kgo.BlockRebalanceOnPoll()},
	} {
		if o.used {
			opts = append(opts, o.opt)
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() { _, _ = io.Copy(io.Discard, os.Stdin); stop() }()
	for ctx.Err() == nil {
		cl, err := kgo.NewClient(opts...)
		if err != nil {
			return err
		}
		err = consume(ctx, cl, a)
		if cl.CloseAllowingRebalance(); err != nil {
			return err
		}
	}
	return nil
}

func consume(ctx context.Context, cl *kgo.Client, a arguments) error {
	for ctx.Err() == nil {
		fetches := cl.PollRecords(ctx, a.number("batch"))
		for _, r := range fetches.Records() {
			switch string(r.Value) {
			case crash:
				os.Exit(1)
			case fail:
				return errors.New("cannot process the record")
			case block:
				<-ctx.Done()
			}
			pause(ctx, a.duration("work"))
		}
		err := fetches.Err()
		if fetches.NumRecords() > 0 && a["commit"] == "sync" {
			err = cl.CommitUncommittedOffsets(ctx)
		}
		if cl.AllowRebalance(); err != nil {
			log.Print(err)
			pause(ctx, time.Second)
		}
		if fetches.NumRecords() > 0 && a["renew"] == "true" {
			break
		}
	}
	return nil
}

// pause waits, and reports whether ctx is still alive.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
