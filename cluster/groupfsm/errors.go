package groupfsm

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's error codes, as far as the group protocol uses them.
const (
	codeNone                     int16 = 0
	codeUnknownServerError       int16 = -1
	codeUnknownTopicOrPartition  int16 = 3
	codeInvalidFetchSize         int16 = 4
	codeNotLeaderOrFollower      int16 = 6
	codeRequestTimedOut          int16 = 7
	codeMessageTooLarge          int16 = 10
	codeOffsetMetadataTooLarge   int16 = 12
	codeCoordinatorLoading       int16 = 14
	codeCoordinatorNotAvailable  int16 = 15
	codeNotCoordinator           int16 = 16
	codeRecordListTooLarge       int16 = 18
	codeNotEnoughReplicas        int16 = 19
	codeNotEnoughReplicasAppend  int16 = 20
	codeIllegalGeneration        int16 = 22
	codeInconsistentProtocol     int16 = 23
	codeInvalidGroupID           int16 = 24
	codeUnknownMemberID          int16 = 25
	codeInvalidSessionTimeout    int16 = 26
	codeRebalanceInProgress      int16 = 27
	codeInvalidCommitOffsetSize  int16 = 28
	codeUnsupportedVersion       int16 = 35
	codeInvalidRequest           int16 = 42
	codeKafkaStorageError        int16 = 56
	codeNonEmptyGroup            int16 = 68
	codeGroupIDNotFound          int16 = 69
	codeMemberIDRequired         int16 = 79
	codeGroupMaxSizeReached      int16 = 81
	codeFencedInstanceID         int16 = 82
	codeGroupSubscribedToTopic   int16 = 86
	codeUnstableOffsetCommit     int16 = 88
	codeUnknownTopicID           int16 = 100
	noOffset                     int64 = -1
	noEpoch                      int32 = -1
	noTimestamp                  int64 = -1
	authorizedOperationsNotAsked int32 = -2147483648
)

// ErrUnknownRecord is returned by [State.Replay] for a key of a version this
// build does not know, for example of a newer group type. The state is
// unchanged and the next record may be replayed: Kafka skips them as well.
var ErrUnknownRecord = errors.New("unknown record key version")

// RecordError says that a record's key or value could not be decoded. The
// state is unchanged, on every replica alike.
type RecordError struct {
	// Offset is the record's offset in the partition.
	Offset int64
	// Part is "key" or "value".
	Part string
	// Err is the decoder's complaint.
	Err error
}

// Error implements error.
func (e *RecordError) Error() string {
	return fmt.Sprintf("record %s at offset %d: %v", e.Part, e.Offset, e.Err)
}

// Unwrap returns the decoder's error.
func (e *RecordError) Unwrap() error { return e.Err }

// groupWriteError maps the outcome of appending group metadata to what a
// member is told, as Kafka does: an unavailable log is retried at the same
// coordinator, a log that moved sends the client to find the coordinator.
func groupWriteError(code int16) int16 {
	switch code {
	case codeUnknownTopicOrPartition, codeNotEnoughReplicas, codeNotEnoughReplicasAppend, codeRequestTimedOut:
		return codeCoordinatorNotAvailable
	case codeNotLeaderOrFollower, codeKafkaStorageError:
		return codeNotCoordinator
	case codeMessageTooLarge, codeRecordListTooLarge, codeInvalidFetchSize:
		return codeUnknownServerError
	default:
		return code
	}
}

// expected returns what the clients of an API are told in place of a code that they do not
// expect and would report as a failure, as Kafka does.
func expected(req kmsg.Request, code int16) int16 {
	switch req.(type) {
	case *kmsg.OffsetFetchRequest:
		if code == codeCoordinatorNotAvailable {
			return codeNotCoordinator // Java's clients expect the other one from 3.9 on
		}
	case *kmsg.SyncGroupRequest:
		if code == codeCoordinatorLoading {
			return codeRebalanceInProgress // the rebalance is forgotten: members join again
		}
	case *kmsg.HeartbeatRequest:
		if code == codeCoordinatorLoading {
			return codeNone // the session begins anew once the members are known
		}
	}
	return code
}

// offsetWriteError is groupWriteError for offset commits, where too large a
// batch is the client's doing.
func offsetWriteError(code int16) int16 {
	switch code {
	case codeMessageTooLarge, codeRecordListTooLarge, codeInvalidFetchSize:
		return codeInvalidCommitOffsetSize
	default:
		return groupWriteError(code)
	}
}
