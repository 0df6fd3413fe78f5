// Package metadata proposes changes to the cluster's metadata on behalf of this node.
//
// Readers do not use the actor: the metadata replica publishes an immutable image after each
// applied command. [Actor] only carries proposals to the metadata shard and returns their results.
// It reports a lost proposal or an unknown outcome as such. A repeated command is either idempotent
// or rejected, so the caller may retry.
package metadata
