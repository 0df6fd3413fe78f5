package groupfsm

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The Kafka error codes that the group protocol uses.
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
	codeFencedMemberEpoch        int16 = 110
	codeUnreleasedInstanceID     int16 = 111
	codeUnsupportedAssignor      int16 = 112
	codeStaleMemberEpoch         int16 = 113
	codeInvalidRegex             int16 = 128
	noOffset                     int64 = -1
	noEpoch                      int32 = -1
	noTimestamp                  int64 = -1
	authorizedOperationsNotAsked int32 = -2147483648
)

// ErrUnknownRecord is returned by [State.Replay] for a key of a version this
// build does not know, for example of a newer group type. The state is
// unchanged and the next record may be replayed: Kafka skips them as well.
var ErrUnknownRecord = errors.New("unknown record key version")

// RecordError reports a record whose key or value could not be decoded. Every replica leaves its
// state unchanged.
type RecordError struct {
	// Offset is the record's offset in the partition.
	Offset int64
	// Part is "key" or "value".
	Part string
	// Err is the decoder's error.
	Err error
}

// Error implements error.
func (e *RecordError) Error() string {
	return fmt.Sprintf("record %s at offset %d: %v", e.Part, e.Offset, e.Err)
}

// Unwrap returns the decoder's error.
func (e *RecordError) Unwrap() error { return e.Err }

// groupWriteError maps the error of a group metadata append to the member's error, as Kafka does.
// If the log is unavailable, the client retries at the same coordinator. If it has moved, the
// client looks up the coordinator again.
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

// expected replaces an error code that the API's clients do not expect and would report as a
// failure, as Kafka does.
func expected(req kmsg.Request, code int16) int16 {
	switch req.(type) {
	case *kmsg.OffsetFetchRequest:
		if code == codeCoordinatorNotAvailable {
			return codeNotCoordinator // Java clients handle COORDINATOR_NOT_AVAILABLE only from 3.9 on
		}
	case *kmsg.SyncGroupRequest:
		if code == codeCoordinatorLoading {
			return codeRebalanceInProgress // the rebalance is lost, so members must rejoin
		}
	case *kmsg.HeartbeatRequest:
		if code == codeCoordinatorLoading {
			return codeNone // the session restarts once the members are loaded
		}
	}
	return code
}

// offsetWriteError is groupWriteError for offset commits, where an oversized batch is the client's
// fault.
func offsetWriteError(code int16) int16 {
	switch code {
	case codeMessageTooLarge, codeRecordListTooLarge, codeInvalidFetchSize:
		return codeInvalidCommitOffsetSize
	default:
		return groupWriteError(code)
	}
}

// retriableWriteError is groupWriteError for requests that must survive any failed append. Clients of
// the consumer protocol treat an unexpected code as fatal.
func retriableWriteError(code int16) int16 {
	if groupWriteError(code) == codeNotCoordinator {
		return codeNotCoordinator
	}
	return codeCoordinatorNotAvailable
}
