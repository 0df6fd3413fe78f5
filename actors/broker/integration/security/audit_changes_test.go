//go:build integration

package security_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/actors/serve/audit"
	"chronik/cluster/authz"
	"chronik/wal/vfs"
)

// Goal: the audit log has topics that a metadata request creates, offset resets, and each item of
// a request that is only partly allowed.
func TestAuditHasImplicitAndPartialChanges(t *testing.T) {
	t.Parallel()
	a, ctx := startAudited(t), t.Context()
	told := func(request string) string {
		e := a.next(request)
		return fmt.Sprintf("%s %q %s %s", e.User, e.What, e.Kind, e.Outcome)
	}
	require.Equal(t, `admin ["create topic __consumer_offsets"] change done`, told("FindCoordinator"))
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics, metadata.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: new("mine")}}, true
	_, err := metadata.RequestWith(ctx, a.admin)
	require.NoError(t, err)
	require.Equal(t, `admin ["create topic mine"] change done`, told("Metadata"))

	a.topic("theirs")
	var offsets kadm.Offsets
	offsets.AddOffset("theirs", 0, 7, -1)
	require.NoError(t, kadm.NewClient(a.admin).CommitAllOffsets(ctx, "name-a", offsets))
	require.Equal(t, `admin ["name-a: theirs/0 to offset 7"] change done`, told("OffsetCommit"))

	a.alter(true, authz.ACL{
		Type: anyTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: "mine", Principal: "User:ANONYMOUS", Host: "*",
		Operation: kmsg.ACLOperationDelete, Permission: kmsg.ACLPermissionTypeAllow,
	})
	brokertest.Request[kmsg.Response](a.anon, &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{"mine", "theirs"}, TimeoutMillis: 30_000})
	require.ElementsMatch(t, []string{`ANONYMOUS ["mine"] change done`, `ANONYMOUS ["theirs"] rejected denied`}, []string{told("DeleteTopics"), told("DeleteTopics")})
}

// Goal: a new data directory may hold the audit log, and a run without the log is marked in it.
func TestAuditInDataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, enabled := range []bool{true, false, true} {
		brokertest.Stop(t, brokertest.Start(t, brokertest.OnFS(vfs.OS()), func(cfg *broker.Config) { cfg.DataDir, cfg.Audit.Enabled = dir, enabled }))
	}
	raw, err := os.ReadFile(filepath.Join(dir, broker.AuditDir, "audit.log"))
	require.NoError(t, err)
	require.Regexp(t, `^.*AuditStart.*\n.*AuditStop.*\n.*AuditStart.*\n.*AuditDisabled.*\n.*AuditStop.*\n.*AuditStart.*\n.*AuditStop.*\n$`, string(raw))
	require.NotContains(t, string(raw), audit.Gap)
}

// Goal: the audit log has changes of configurations, without the value of a key that may be a password.
func TestAuditHasConfigChanges(t *testing.T) {
	t.Parallel()
	a := startAudited(t)
	for _, c := range []struct {
		kind            kmsg.ConfigResourceType
		name, key, want string
	}{
		{kmsg.ConfigResourceTypeBroker, "", "log.roll.ms", "cluster defaults: set log.roll.ms=9000"},
		{kmsg.ConfigResourceTypeBroker, "1", "log.cleaner.backoff.ms", "broker 1: set log.cleaner.backoff.ms=9000"},
		{kmsg.ConfigResourceTypeGroupConfig, "g", "consumer.session.timeout.ms", "group g: set consumer.session.timeout.ms=9000"},
		{kmsg.ConfigResourceTypeBroker, "", "ssl.key.password", "cluster defaults: set ssl.key.password"},
	} {
		_, err := a.admin.Request(t.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: c.kind, ResourceName: c.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.key, Value: new("9000")}},
		}}})
		require.NoError(t, err)
		require.Equal(t, []string{c.want}, a.next("IncrementalAlterConfigs").What)
	}
	update := kmsg.NewPtrUpdateFeaturesRequest()
	update.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "group.version", MaxVersionLevel: 1, UpgradeType: 1}}
	_, err := update.RequestWith(t.Context(), a.admin)
	require.NoError(t, err)
	require.Equal(t, []string{"group.version=1"}, a.next("UpdateFeatures").What)
}
