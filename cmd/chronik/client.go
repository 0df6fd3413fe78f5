package main

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/access"
)

const (
	defaultBootstrap = "127.0.0.1:9092"
	defaultPort      = "9092"

	// clientID is what brokers know the commands by.
	clientID = "chronik-cli"
	// connectTimeout bounds how long a command looks for a broker.
	connectTimeout = 10 * time.Second
	// adminTimeout bounds the requests of one administrative command.
	adminTimeout = 30 * time.Second
	// hangTimeout is how long a broker may take for an administrative request, beyond what the
	// request allows it, before another one is asked that can answer as well.
	hangTimeout = 3 * time.Second
	// reachPause is the time between two attempts to reach a broker.
	reachPause = 100 * time.Millisecond
)

// clientFlags are what every command that speaks Kafka has.
type clientFlags struct {
	bootstrap string
	json      bool
	access    accessFlags
}

func (f *clientFlags) add(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().StringVarP(&f.bootstrap, "bootstrap", "b", "", "brokers to connect to, HOST[:PORT],... (or CHRONIK_BOOTSTRAP; default "+defaultBootstrap+")")
	cmd.Flags().BoolVar(&f.json, "json", false, jsonUsage)
	f.access.add(cmd)
}

// brokers returns the address list: the flag, or else the variable, or else that of the
// file with the client's settings, or else the default.
func (f *clientFlags) brokers() string {
	return cmp.Or(f.bootstrap, os.Getenv(envPrefix+"BOOTSTRAP"), f.access.settings[access.Bootstrap], defaultBootstrap)
}

// seeds returns the addresses to connect to, each with a port.
func (f *clientFlags) seeds() ([]string, error) {
	seeds, err := addresses(f.brokers(), defaultPort)
	if err != nil {
		return nil, usagef("--bootstrap: %w", err)
	}
	return seeds, nil
}

// connect returns a client for a cluster of which a broker has answered.
func (f *clientFlags) connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	client, err := f.access.client()
	if err != nil {
		return nil, err
	}
	seeds, err := f.seeds()
	if err != nil {
		return nil, err
	}
	opts = append(client.Options(), opts...)
	// A client asks its seeds one after the other, each for as long as it may take. So it gets
	// one that answers, and learns of the others from it.
	seed, err := firstToAnswer(ctx, seeds, client.Options())
	if err != nil {
		return nil, f.unreachable(f.brokers(), err)
	}
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seed), kgo.ClientID(clientID)}, opts...)...)
}

// firstToAnswer returns the broker that answers first: one that hangs must not hold up the
// others. The error is that of the last one that failed.
func firstToAnswer(ctx context.Context, seeds []string, opts []kgo.Opt) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.ClientID(clientID)}, opts...)...)
	if err != nil {
		return "", err
	}
	defer c.Close()
	type outcome struct {
		seed string
		err  error
	}
	outcomes := make(chan outcome, len(seeds))
	for i, b := range c.SeedBrokers() {
		go func() {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{} // only the brokers
			_, err := b.Request(ctx, req)
			outcomes <- outcome{seeds[i], err}
		}()
	}
	for range seeds {
		o := <-outcomes
		if o.err == nil {
			return o.seed, nil
		}
		err = o.err
	}
	return "", err
}

// withAdmin calls fn with a client for administrative requests and a context
// that bounds them.
func (f *clientFlags) withAdmin(cmd *cobra.Command, fn func(context.Context, *kadm.Client) error) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), adminTimeout)
	defer cancel()
	c, err := f.connect(ctx, kgo.RequestTimeoutOverhead(hangTimeout))
	if err != nil {
		return err
	}
	defer c.Close()
	return fn(ctx, kadm.NewClient(c))
}

// reach repeats a request that found nobody to talk to: a broker that has died is
// named by the others for some seconds. What did not connect was not sent, so that
// the request may be one that changes something.
func reach[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for {
		result, err := request()
		if dial, ok := errors.AsType[*net.OpError](err); !ok || dial.Op != "dial" {
			return result, err
		}
		if runtime.Sleep(ctx, reachPause) != nil {
			return result, err
		}
	}
}

// topicDetail returns what the cluster knows of one topic.
func topicDetail(ctx context.Context, a *kadm.Client, name string) (kadm.TopicDetail, error) {
	topics, err := a.ListTopics(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, kafkaError(denied(err, onTopic(toDescribe, name)), "")
	}
	t := topics[name]
	if t.Err != nil {
		return t, topicError(name, denied(t.Err, onTopic(toDescribe, name)), "")
	}
	return t, nil
}
