package kafka_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
)

// Goal: an operator tells what the cluster fails from what clients do wrong. Method: a
// member that no group knows and a topic that is not there: both errors are counted by
// name, and no request as failed.
func TestErrorsOfClientsAreNoFailuresOfTheCluster(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	defer func() { require.NoError(t, b.Close(context.Background())) }()
	cl := brokertest.Client(t, b)
	ctx, cancel := context.WithTimeout(t.Context(), tier.Timeout)
	defer cancel()

	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.MemberID = "nobody", "me"
	resp, err := beat.RequestWith(ctx, cl)
	require.NoError(t, err)
	require.Equal(t, kerr.UnknownMemberID.Code, resp.ErrorCode)
	meta := kmsg.NewPtrMetadataRequest()
	meta.Topics = []kmsg.MetadataRequestTopic{{Topic: new("missing")}}
	_, err = meta.RequestWith(ctx, cl)
	require.NoError(t, err)

	require.Equal(t, 1.0, brokertest.Metric(t, b, `chronik_kafka_errors_total{error="UNKNOWN_MEMBER_ID"}`))
	require.Equal(t, 1.0, brokertest.Metric(t, b, `chronik_kafka_errors_total{error="UNKNOWN_TOPIC_OR_PARTITION"}`))
	require.Zero(t, brokertest.Metric(t, b, `chronik_kafka_errors_total{error="NOT_LEADER_FOR_PARTITION"}`), "there from the start")
	for _, api := range []string{"Heartbeat", "Metadata"} {
		require.Zero(t, brokertest.Metric(t, b, `chronik_kafka_failed_requests_total{api="`+api+`"}`))
	}
}
