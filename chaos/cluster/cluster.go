package cluster

import (
	"context"
	"fmt"

	"chronik/internal/process"
)

// Options configure a cluster.
type Options struct {
	process.ClusterOptions
	// Network gives each node its own network namespace. If nil, all nodes use 127.0.0.1.
	Network *Network
	// Secured enables TLS on all connections and requires authentication.
	Secured bool
}

// Cluster is a [process.Cluster] with its credentials.
type Cluster struct {
	*process.Cluster
	access Access
	keys   *keys // nil if the cluster is unsecured
}

// Form starts a new cluster and waits until all nodes are ready. Every node, including those
// started later, is killed when ctx is canceled.
func Form(ctx context.Context, opts Options) (_ *Cluster, err error) {
	c := new(Cluster)
	if opts.Network != nil {
		opts.Hosts = opts.Network
	}
	if opts.Secured {
		if err := c.secure(ctx, &opts); err != nil {
			return nil, err
		}
	}
	if c.Cluster, err = process.NewCluster(ctx, opts.ClusterOptions); err != nil {
		return nil, err
	}
	if err := c.Start(ctx, c.Members()...); err != nil {
		c.Close()
		return nil, fmt.Errorf("form a cluster of %d: %w", opts.Nodes, err)
	}
	return c, nil
}
