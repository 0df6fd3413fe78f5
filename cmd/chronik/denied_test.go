package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestDeniedNamesThePermission(t *testing.T) {
	t.Parallel()
	err := denied(&kadm.AuthError{Err: kerr.TopicAuthorizationFailed}, onGroup(toRead, "g"), onTopic(toDescribeConfigs, "orders"))
	require.EqualError(t, kafkaError(err, ""),
		"the user lacks DESCRIBE_CONFIGS on topic:orders (TOPIC_AUTHORIZATION_FAILED); see 'chronik acl explain USER describe-configs topic:orders'")
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	require.ErrorContains(t, denied(fmt.Errorf("outer: %w", err), onTopic(toRead, "other")), "DESCRIBE_CONFIGS", "the innermost caller knows best")
	require.ErrorContains(t, denied(kerr.TopicAuthorizationFailed, onTopic(toRead, "a", "b")), "READ on topic:a or topic:b")
	require.ErrorContains(t, denied(kerr.TransactionalIDAuthorizationFailed, onTxn(toWrite)), "WRITE on a transaction that the command uses")
	require.Equal(t, kerr.GroupAuthorizationFailed, denied(kerr.GroupAuthorizationFailed, onTopic(toRead, "a")))
	require.NoError(t, denied(nil, onCluster(toAlter)))
}
