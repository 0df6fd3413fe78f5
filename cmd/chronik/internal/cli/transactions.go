package cli

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/shardfsm"
)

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
