package produce

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

// spreadBytes is the amount of keyless records that goes to one partition before the next is
// chosen. It is the client's default.
const spreadBytes = 64 << 10

// partitioner sends a record to the partition that it names. If that is negative, the client's
// default applies: by key, or spread evenly.
type partitioner struct {
	byKey kgo.Partitioner
	has   atomic.Int32 // the partition count, once a record names a partition beyond it
}

func newPartitioner() *partitioner {
	return &partitioner{byKey: kgo.UniformBytesPartitioner(spreadBytes, true, true, nil)}
}

// ForTopic implements kgo.Partitioner.
func (s *partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &topicPartitioner{TopicBackupPartitioner: s.byKey.ForTopic(topic).(kgo.TopicBackupPartitioner), has: &s.has} //nolint:forcetypeassert // the default partitioner implements it
}

// missing returns an error if r names a partition that does not exist.
func (s *partitioner) missing(r *kgo.Record) error {
	if n := s.has.Load(); n > 0 && r.Partition >= n {
		return fmt.Errorf("there is no partition %d, the topic has %s", r.Partition, cli.Count(int(n), "partition"))
	}
	return nil
}

type topicPartitioner struct {
	kgo.TopicBackupPartitioner
	has *atomic.Int32
}

// RequiresConsistency implements kgo.TopicPartitioner.
func (t *topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || t.TopicBackupPartitioner.RequiresConsistency(r)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner.
func (t *topicPartitioner) PartitionByBackup(r *kgo.Record, n int, load kgo.TopicBackupIter) int {
	if r.Partition < 0 {
		return t.TopicBackupPartitioner.PartitionByBackup(r, n, load)
	}
	if int(r.Partition) >= n {
		t.has.Store(int32(n))
	}
	return int(r.Partition)
}
