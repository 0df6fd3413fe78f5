package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
)

// noAuthorizer is Kafka's sentence. Tools ask for ACLs also where there are none, and go on
// when they are told so: MirrorMaker does it every ten minutes.
const noAuthorizer = "No Authorizer is configured."

// alterACLs proposes a change, unless there is none.
func (h *Handler) alterACLs(ctx context.Context, cmd *metafsm.AlterACLs) itemResult {
	switch {
	case len(cmd.Add)+len(cmd.Remove) == 0:
		return itemResult{}
	case !h.opts.Metadata.Image().HasACLs():
		return rejection(kerr.UnsupportedVersion, "There can be ACLs once all nodes run this version and 'chronik cluster features upgrade' was run.")
	}
	return h.propose(ctx, cmd)
}
