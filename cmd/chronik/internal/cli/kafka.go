package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/runtime"
	"chronik/cluster/shardfsm"
	"chronik/cmd/chronik/internal/access"
)

// Defaults for Kafka connections.
const (
	DefaultBootstrap = "127.0.0.1:9092"
	DefaultPort      = "9092"

	// clientID is the Kafka client ID of all commands.
	clientID = "chronik-cli"
	// ConnectTimeout bounds how long a command looks for a broker.
	ConnectTimeout = 10 * time.Second
	// commandTimeout bounds the requests of one administrative command.
	commandTimeout = 30 * time.Second
	// hangTimeout is how long a broker may exceed an administrative request's own timeout before
	// the client retries, on another broker if possible.
	hangTimeout = 3 * time.Second
	// RetryPause is the time between two attempts to reach a broker.
	RetryPause = 100 * time.Millisecond
)

// ClientFlags are the flags and the client of commands that use the Kafka protocol.
type ClientFlags struct {
	Bootstrap string
	JSON      bool
	Access    AccessFlags
}

// Add defines the flags on cmd. jsonUsage is the help text of --json.
func (f *ClientFlags) Add(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().StringVarP(&f.Bootstrap, "bootstrap", "b", "", "brokers to connect to, `HOST[:PORT],...` (or CHRONIK_BOOTSTRAP; default "+DefaultBootstrap+")")
	cmd.Flags().BoolVar(&f.JSON, "json", false, jsonUsage)
	f.Access.api, f.Access.address = kafkaAPI, &f.Bootstrap
	f.Access.add(cmd, "bootstrap")
}

// Brokers returns the target's brokers for a message, or "" if Seeds fails to determine them.
func (f *ClientFlags) Brokers() string {
	t, err := f.Access.resolve(kafkaAPI, f.Bootstrap)
	if err != nil {
		return ""
	}
	return t.addresses
}

// Seeds returns the target's brokers, each with a port.
func (f *ClientFlags) Seeds() ([]string, error) {
	t, err := f.Access.resolve(kafkaAPI, f.Bootstrap)
	if err != nil {
		return nil, err
	}
	seeds, err := Addresses(access.TrimProtocols(t.addresses), DefaultPort)
	if err != nil {
		return nil, Usagef("%s: %w", t.source, err)
	}
	return seeds, nil
}

// Connect returns a client once a broker has responded.
func (f *ClientFlags) Connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	seeds, err := f.Seeds()
	if err != nil {
		return nil, err
	}
	client, err := f.Access.Client()
	if err != nil {
		return nil, err
	}
	opts = append(client.Options(), opts...)
	// A client tries its seeds in turn, each with the full timeout. So it gets one seed that
	// responds, and discovers the other brokers from it.
	seed, err := firstToRespond(ctx, seeds, client.Options())
	if err != nil {
		return nil, f.Unreachable(f.Brokers(), err)
	}
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seed), kgo.ClientID(clientID)}, opts...)...)
}

// firstToRespond contacts all seeds in parallel, so that a hung broker delays nothing, and returns
// the first one that responds. If all fail, it returns the last error.
func firstToRespond(ctx context.Context, seeds []string, opts []kgo.Opt) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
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

// WithAdmin calls fn with a client for administrative requests and a context
// that bounds them.
func (f *ClientFlags) WithAdmin(cmd *cobra.Command, fn func(context.Context, *kadm.Client) error) error {
	return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error { return fn(ctx, kadm.NewClient(c)) })
}

// RetryDial repeats a request that failed to connect, because metadata lists a dead broker for some
// seconds. Such a request was never sent, so it need not be idempotent.
func RetryDial[T any](ctx context.Context, request func() (T, error)) (T, error) {
	for {
		result, err := request()
		if dial, ok := errors.AsType[*net.OpError](err); !ok || dial.Op != "dial" {
			return result, err
		}
		if runtime.Sleep(ctx, RetryPause) != nil {
			return result, err
		}
	}
}

// WithClient calls fn with a client and a context that bounds its requests.
func (f *ClientFlags) WithClient(cmd *cobra.Command, fn func(context.Context, *kgo.Client) error) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), commandTimeout)
	defer cancel()
	c, err := f.Connect(ctx, kgo.RequestTimeoutOverhead(hangTimeout))
	if err != nil {
		return err
	}
	defer c.Close()
	return fn(ctx, c)
}

// Unreachable explains why no broker responded.
func (f *ClientFlags) Unreachable(bootstrap string, err error) error {
	if why := f.Access.refusal(err); why != "" {
		return fmt.Errorf("cannot connect to a broker at %s: %s", bootstrap, why)
	}
	return fmt.Errorf("no broker can be reached at %s: %w; check that it is running, and check %s", bootstrap, rootCause(err, ConnectTimeout), f.Access.source(kafkaAPI))
}

// WithTransactionClient is WithClient for commands that need transactions.
func (f *ClientFlags) WithTransactionClient(cmd *cobra.Command, fn func(context.Context, *kgo.Client) error) error {
	return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
		if err := RequireTransactions(ctx, c); err != nil {
			return err
		}
		return fn(ctx, c)
	})
}

// WithTransactions is WithAdmin for commands that need transactions.
func (f *ClientFlags) WithTransactions(cmd *cobra.Command, fn func(context.Context, *kadm.Client) error) error {
	return f.WithTransactionClient(cmd, func(ctx context.Context, c *kgo.Client) error { return fn(ctx, kadm.NewClient(c)) })
}

// The states of a transactional id, as brokers name them.
const (
	TxnOngoing       = "Ongoing"
	TxnPrepareCommit = "PrepareCommit"
	TxnPrepareAbort  = "PrepareAbort"
)

// APIVersions returns the APIs and features of a broker.
func APIVersions(ctx context.Context, r kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "chronik", "1" // Brokers reject empty ones.
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// RequireTransactions fails if the cluster's feature level is too low for transactions. Brokers
// report that with an authorization error, because clients retry other codes indefinitely.
func RequireTransactions(ctx context.Context, c *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
	defer cancel()
	resp, err := APIVersions(ctx, c.SeedBrokers()[0])
	if err != nil {
		return nil // The command's own requests retry, or report the failure.
	}
	for _, f := range resp.FinalizedFeatures {
		if f.Name == "chronik.level" && f.MaxVersionLevel < shardfsm.TxnLevel {
			return fmt.Errorf("transactions need feature level %d, and the cluster is at level %d; upgrade all nodes, then run 'chronik cluster features upgrade'",
				shardfsm.TxnLevel, f.MaxVersionLevel)
		}
	}
	return nil
}
