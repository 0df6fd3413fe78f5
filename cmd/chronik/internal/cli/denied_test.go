package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestDeniedNamesThePermission(t *testing.T) {
	t.Parallel()
	err := Denied(&kadm.AuthError{Err: kerr.TopicAuthorizationFailed}, OnGroup(ToRead, "g"), OnTopic(ToDescribeConfigs, "orders"))
	require.EqualError(t, KafkaError(err, ""),
		"the user lacks DESCRIBE_CONFIGS on topic:orders (TOPIC_AUTHORIZATION_FAILED); see 'chronik acl explain USER describe-configs topic:orders'")
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	require.ErrorContains(t, Denied(fmt.Errorf("outer: %w", err), OnTopic(ToRead, "other")), "DESCRIBE_CONFIGS", "the innermost caller knows best")
	require.ErrorContains(t, Denied(kerr.TopicAuthorizationFailed, OnTopic(ToRead, "a", "b")), "READ on topic:a or topic:b")
	require.ErrorContains(t, Denied(kerr.TransactionalIDAuthorizationFailed, OnTxn(ToWrite)), "WRITE on a transaction that the command uses")
	require.Equal(t, kerr.GroupAuthorizationFailed, Denied(kerr.GroupAuthorizationFailed, OnTopic(ToRead, "a")))
	require.NoError(t, Denied(nil, OnCluster(ToAlter)))
}
