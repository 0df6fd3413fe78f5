package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
)

// noAuthorizer is Kafka's message. Tools request ACLs even where none are enforced, and continue
// after this error. MirrorMaker does so every ten minutes.
const noAuthorizer = "No Authorizer is configured."

// alterACLs proposes a change, unless there is none.
func (h *Handler) alterACLs(ctx context.Context, cmd *metafsm.AlterACLs) itemResult {
	switch {
	case len(cmd.Add)+len(cmd.Remove) == 0:
		return itemResult{}
	case !h.opts.Metadata.Image().HasACLs():
		return rejection(kerr.UnsupportedVersion, "ACLs require feature level 2. Upgrade all nodes, then run 'chronik cluster features upgrade'.")
	}
	return h.propose(ctx, cmd)
}
