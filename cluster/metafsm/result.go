package metafsm

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Result is the replicated outcome of a command. A refused command changes
// nothing but the image's version.
type Result struct {
	Code    int16  // Kafka error code, 0 if the command was applied or already had been
	Message string // a sentence for the client, empty if Code is 0

	Topic     *Topic // CreateTopic, CreatePartitions, SetTopicConfig: as it is now; DeleteTopic: as it was
	BrokerID  int32  // RegisterBroker
	ShardID   uint64 // CreateShard
	ReplicaID uint64 // AddReplica, RecoverShard
	FirstID   int64  // AllocateProducerIDs: the block is [FirstID, FirstID+Count)
	Count     int32
	Move      *Move // BeginMove, AdvanceMove

	// Stale is set if the command was planned on an outdated image. The proposer should plan again
	// on the current one. Code is OPERATION_NOT_ATTEMPTED.
	Stale bool

	// Err is set only if this binary cannot apply the log, for example because the cluster's
	// feature level exceeds what it supports. The caller must stop the node. It is the only field
	// that may differ between replicas.
	Err error
}

// OK reports whether the command has taken effect, now or earlier.
func (r *Result) OK() bool { return r.Code == 0 && r.Err == nil }

func refuse(e *kerr.Error, format string, args ...any) Result {
	return Result{Code: e.Code, Message: fmt.Sprintf(format, args...)}
}

func stale(format string, args ...any) Result {
	r := refuse(kerr.OperationNotAttempted, format, args...)
	r.Stale = true
	return r
}
