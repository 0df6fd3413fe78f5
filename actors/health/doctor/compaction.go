package doctor

import (
	"errors"
	"fmt"

	"chronik/protocol/adminapi"
	"chronik/wal/partlog"
)

// judgeCompaction reports the partitions whose compaction is stuck on this node.
func judgeCompaction(f *Facts) (out []symptom) {
	for _, s := range f.Compaction {
		name := fmt.Sprintf("%s/%d", s.Topic, s.Partition)
		problem := fmt.Sprintf("compaction of partition %s is stuck at offset %d: %v", name, s.Offset, s.Reason)
		advice := "check the node's disk and its log; compaction is retried automatically"
		switch {
		case errors.Is(s.Reason, partlog.ErrOpenTransaction):
			advice = "find the transaction with 'chronik txn list --open-for 15m' and abort it with 'chronik txn abort'"
		case errors.Is(s.Reason, partlog.ErrFutureTimestamp):
			advice = "correct the producer's clock, and set the topic's min.compaction.lag.ms to 0 until compaction has passed that offset"
		case s.Offset < 0:
			problem = fmt.Sprintf("compaction of partition %s keeps failing: %v", name, s.Reason)
		}
		out = append(out, symptom{Finding: adminapi.Finding{
			Kind: adminapi.KindStuckCompaction, Subject: "partition " + name, Since: s.Since, Problem: problem, Advice: advice,
			Topics: []adminapi.TopicPartitions{{Topic: s.Topic, Partitions: []int32{s.Partition}}},
		}})
	}
	return out
}
