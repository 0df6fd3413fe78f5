package produce

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

// spreadBytes is how much goes to one partition before records without a key go to the next,
// as clients do by default.
const spreadBytes = 64 << 10

// partitioner sends records to the partition that they name, and those with a negative one where
// clients do by default: to that of their key, or to any.
type partitioner struct {
	byKey kgo.Partitioner
	has   atomic.Int32 // partitions, once a record names one that is not there
}

func newPartitioner() *partitioner {
	return &partitioner{byKey: kgo.UniformBytesPartitioner(spreadBytes, true, true, nil)}
}

// ForTopic implements kgo.Partitioner.
func (s *partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &topicPartitioner{TopicBackupPartitioner: s.byKey.ForTopic(topic).(kgo.TopicBackupPartitioner), has: &s.has} //nolint:forcetypeassert // it is one
}

// missing says that the partition which a record names is not there, if that is so.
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
