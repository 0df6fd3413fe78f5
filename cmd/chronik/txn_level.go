package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/shardfsm"
)

// apiVersions returns the APIs and features of a broker.
func apiVersions(ctx context.Context, r kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "chronik", "1" // Brokers reject empty ones.
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// requireTransactions fails if the cluster's feature level is too low for transactions. Brokers
// report that with an authorization error, because clients retry other codes indefinitely.
func requireTransactions(ctx context.Context, c *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	resp, err := apiVersions(ctx, c.SeedBrokers()[0])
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

// withTransactionClient is withClient for commands that need transactions.
func (f *clientFlags) withTransactionClient(cmd *cobra.Command, fn func(context.Context, *kgo.Client) error) error {
	return f.withClient(cmd, func(ctx context.Context, c *kgo.Client) error {
		if err := requireTransactions(ctx, c); err != nil {
			return err
		}
		return fn(ctx, c)
	})
}

// withTransactions is withAdmin for commands that need transactions.
func (f *clientFlags) withTransactions(cmd *cobra.Command, fn func(context.Context, *kadm.Client) error) error {
	return f.withTransactionClient(cmd, func(ctx context.Context, c *kgo.Client) error { return fn(ctx, kadm.NewClient(c)) })
}
