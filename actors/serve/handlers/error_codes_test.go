package handlers

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: an error counts wherever it stands in a response, and only if the cluster is
// to blame. Method: each shape of response once, with its error at the deepest place.
func TestErrorsAreFoundInEveryShapeOfResponse(t *testing.T) {
	for _, put := range []func(code int16) kmsg.Response{
		func(code int16) kmsg.Response { return &kmsg.HeartbeatResponse{ErrorCode: code} },
		func(code int16) kmsg.Response {
			return &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{{}, {ErrorCode: code}}}
		},
		func(code int16) kmsg.Response {
			return &kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{{Topics: []kmsg.OffsetFetchResponseGroupTopic{
				{Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{}, {ErrorCode: code}}},
			}}}}
		},
		func(code int16) kmsg.Response {
			return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Partitions: []kmsg.MetadataResponseTopicPartition{{ErrorCode: code}}}}}
		},
	} {
		for code, failed := range map[int16]bool{
			0: false, kerr.CoordinatorNotAvailable.Code: true, kerr.LeaderNotAvailable.Code: true, kerr.UnknownServerError.Code: true,
			kerr.UnknownTopicOrPartition.Code: false, kerr.RebalanceInProgress.Code: false, kerr.OffsetOutOfRange.Code: false,
		} {
			require.Equal(t, failed, anyErrorCode(put(code), isClusterFault), "%T, %v", put(code), kerr.ErrorForCode(code))
		}
	}
	require.False(t, anyErrorCode(&kmsg.SASLHandshakeResponse{}, func(int16) bool { return false }))
}

func TestLookingForErrorsAllocatesNothing(t *testing.T) {
	resp := &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{{Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, 10)}}}
	require.Zero(t, testing.AllocsPerRun(100, func() { anyErrorCode(resp, isClusterFault) }))
}
