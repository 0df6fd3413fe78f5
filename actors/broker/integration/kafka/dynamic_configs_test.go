//go:build integration

package kafka_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/cluster/metafsm"
	"chronik/wal/vfs"
)

type resource struct {
	kind kmsg.ConfigResourceType
	name string
}

var (
	theCluster = resource{kmsg.ConfigResourceTypeBroker, ""}
	theBroker  = resource{kmsg.ConfigResourceTypeBroker, "1"}
	theLogger  = resource{kmsg.ConfigResourceTypeBrokerLogger, "1"}
	theGroup   = resource{kmsg.ConfigResourceTypeGroupConfig, "g"}
	theTopic   = resource{kmsg.ConfigResourceTypeTopic, "t"}
)

// configClient sends configuration requests to one node.
type configClient struct {
	*brokertest.Conn
	t            *testing.T
	validateOnly bool
}

func dialConfigs(t *testing.T, b *broker.Broker) configClient {
	return configClient{Conn: brokertest.Dial(t, b), t: t}
}

func errorWith(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return fmt.Errorf("%s: %w", *message, kerr.ErrorForCode(code))
}

// alter sends IncrementalAlterConfigs. A change is KEY=VALUE, KEY+=VALUE, or KEY to delete it.
func (c configClient) alter(r resource, changes ...string) error {
	one := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name}
	for _, change := range changes {
		op := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change, Op: kmsg.IncrementalAlterConfigOpDelete}
		if key, value, ok := strings.Cut(change, "+="); ok {
			op.Name, op.Op, op.Value = key, kmsg.IncrementalAlterConfigOpAppend, &value
		} else if key, value, ok := strings.Cut(change, "="); ok {
			op.Name, op.Op, op.Value = key, kmsg.IncrementalAlterConfigOpSet, &value
		}
		one.Configs = append(one.Configs, op)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{one}, ValidateOnly: c.validateOnly}
	got := brokertest.Request[*kmsg.IncrementalAlterConfigsResponse](c.Conn, req).Resources[0]
	return errorWith(got.ErrorCode, got.ErrorMessage)
}

func (c configClient) mustAlter(r resource, changes ...string) {
	c.t.Helper()
	brokertest.Eventually(c.t, func() bool {
		err := c.alter(r, changes...)
		require.True(c.t, err == nil || kerr.IsRetriable(err), "%v", err)
		return err == nil
	})
}

// replace sends AlterConfigs.
func (c configClient) replace(r resource, pairs ...string) error {
	one := kmsg.AlterConfigsRequestResource{ResourceType: r.kind, ResourceName: r.name}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		one.Configs = append(one.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	req := &kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{one}, ValidateOnly: c.validateOnly}
	got := brokertest.Request[*kmsg.AlterConfigsResponse](c.Conn, req).Resources[0]
	return errorWith(got.ErrorCode, got.ErrorMessage)
}

func (c configClient) describe(r resource, keys ...string) []kmsg.DescribeConfigsResponseResourceConfig {
	got := brokertest.Request[*kmsg.DescribeConfigsResponse](c.Conn, &kmsg.DescribeConfigsRequest{
		Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name, ConfigNames: keys}},
	}).Resources[0]
	require.Zero(c.t, got.ErrorCode)
	return got.Configs
}

var sourceNames = map[kmsg.ConfigSource]string{1: "topic", 2: "broker", 3: "cluster", 4: "flag", 5: "default", 6: "logger", 8: "group"}

// explain returns a key's value and source, followed by its synonyms.
func (c configClient) explain(r resource, key string) string {
	e := c.describe(r, key)[0]
	text := *e.Value + " " + sourceNames[e.Source] + ":"
	for _, s := range e.ConfigSynonyms {
		text += fmt.Sprintf(" %s %s=%s", sourceNames[s.Source], s.Name, *s.Value)
	}
	return text
}

// stored returns the values that are set on the resources themselves.
func (c configClient) stored(resources ...resource) (all []string) {
	for _, r := range resources {
		for _, e := range c.describe(r) {
			if source := sourceNames[e.Source]; r == theCluster || !slices.Contains([]string{"cluster", "flag", "default"}, source) {
				all = append(all, source+" "+e.Name+"="+*e.Value)
			}
		}
	}
	return all
}

func startForConfigs(t *testing.T, opts ...brokertest.Option) configClient {
	return dialConfigs(t, brokertest.Start(t, append([]brokertest.Option{brokertest.OnFS(vfs.NewMem(1)), brokertest.Small}, opts...)...))
}

func TestConfigSourcesAndSynonyms(t *testing.T) {
	t.Parallel()
	c := startForConfigs(t, func(cfg *broker.Config) { cfg.CleanerInterval, cfg.Consumer.SessionTimeout = 7e9, 40e9 })
	c.CreateTopic("t", nil)
	const backoff, session = "log.cleaner.backoff.ms", "consumer.session.timeout.ms"
	for _, step := range []struct {
		on        resource
		change    string
		of        resource
		key, want string
	}{
		{theCluster, "log.retention.hours=2", theTopic, "retention.ms", "7200000 cluster: cluster log.retention.hours=2 default log.retention.ms=604800000"},
		{theCluster, "log.retention.ms=5", theBroker, "log.retention.ms", "5 cluster: cluster log.retention.ms=5 cluster log.retention.hours=2 default log.retention.ms=604800000"},
		{theCluster, "log.retention.hours", theCluster, "log.retention.ms", "5 cluster: cluster log.retention.ms=5"},
		{theTopic, "retention.ms=9", theTopic, "retention.ms", "9 topic: topic retention.ms=9 cluster log.retention.ms=5 default log.retention.ms=604800000"},
		{theBroker, backoff + "=20", theBroker, backoff, "20 broker: broker K=20 flag K=7000 default K=15000"},
		{theCluster, backoff + "=30", theBroker, backoff, "20 broker: broker K=20 cluster K=30 flag K=7000 default K=15000"},
		{theBroker, backoff, theBroker, backoff, "30 cluster: cluster K=30 flag K=7000 default K=15000"},
		{theCluster, backoff, theBroker, backoff, "7000 flag: flag K=7000 default K=15000"},
		{theCluster, "group." + session + "=30000", theGroup, session, "30000 cluster: cluster group.K=30000 flag group.K=40000 default group.K=45000"},
		{theGroup, session + "=20000", theGroup, session, "20000 group: group K=20000 cluster group.K=30000 flag group.K=40000 default group.K=45000"},
		{theCluster, "log.cleanup.policy+=compact", theTopic, "cleanup.policy", "delete topic: topic K=delete cluster log.K=delete,compact default log.K=delete"},
		{theLogger, "root=ERROR", theLogger, "root", "ERROR logger:"},
	} {
		c.mustAlter(step.on, step.change)
		require.Equal(t, strings.ReplaceAll(step.want, "K=", step.key+"="), c.explain(step.of, step.key), step.change)
	}
	brokertest.Request[kmsg.Response](c.Conn, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g"}})
	require.Equal(t, "604800000 default: default log.retention.ms=604800000", c.explain(resource{theTopic.kind, "__consumer_offsets"}, "retention.ms"))

	require.NoError(t, c.replace(theCluster, "num.partitions=2"))
	require.NoError(t, c.replace(theBroker, backoff+"=40"))
	require.NoError(t, c.replace(theGroup, "consumer.heartbeat.interval.ms=600"))
	require.Equal(t, []string{"cluster num.partitions=2", "broker " + backoff + "=40", "group consumer.heartbeat.interval.ms=600"}, c.stored(theCluster, theBroker, theGroup))
	for _, r := range []resource{theCluster, theBroker, theGroup} {
		require.NoError(t, c.alter(r, "no.such.key"), "tools delete keys that they may have set")
		require.NoError(t, c.replace(r))
		require.Empty(t, c.stored(r))
	}
}

// Neither API changes anything for an invalid request, or with validate_only.
func TestInvalidConfigsChangeNothing(t *testing.T) {
	t.Parallel()
	c := startForConfigs(t)
	valid := map[resource]string{theCluster: "log.roll.ms=5", theBroker: "log.cleaner.backoff.ms=5", theGroup: "consumer.assignment.interval.ms=5"}
	for r, pair := range valid {
		c.mustAlter(r, pair+"0")
	}
	before := c.stored(theCluster, theBroker, theGroup, theLogger)
	for _, c.validateOnly = range []bool{false, true} {
		for _, bad := range []struct {
			on      resource
			changes string
			want    error
		}{
			{theCluster, "log.retention.ms=soon", kerr.InvalidRequest},
			{theCluster, "log.retention.ms=0", kerr.InvalidRequest},
			{theCluster, "log.retention.hours=-2", kerr.InvalidRequest},
			{theCluster, "log.cleanup.policy=shred", kerr.InvalidRequest},
			{theCluster, "num.partitions=0", kerr.InvalidRequest},
			{theCluster, "num.partitions=2000000000", kerr.InvalidRequest},
			{theCluster, "num.partitions=" + strings.Repeat("0", 300) + "1", kerr.InvalidRequest},
			{theCluster, "default.replication.factor=0", kerr.InvalidRequest},
			{theCluster, "default.replication.factor=3", kerr.InvalidRequest},
			{theCluster, "log.cleaner.min.compaction.lag.ms=9 log.cleaner.max.compaction.lag.ms=8", kerr.InvalidRequest},
			{theCluster, "group.consumer.assignors=sticky", kerr.InvalidRequest},
			{theCluster, "group.consumer.session.timeout.ms=1000", kerr.InvalidRequest},
			{theCluster, "num.partitions=1 num.partitions=2", kerr.InvalidRequest},
			{theCluster, "log.dirs=/", kerr.InvalidRequest},
			{theCluster, "retention.ms=5", kerr.InvalidRequest},
			{theBroker, "log.retention.ms=5", kerr.InvalidRequest},
			{theBroker, "producer.id.expiration.ms=0", kerr.InvalidRequest},
			{theGroup, "consumer.session.timeout.ms=60001", kerr.InvalidConfig},
			{theGroup, "consumer.session.timeout.ms=6000 consumer.heartbeat.interval.ms=6000", kerr.InvalidConfig},
			{theGroup, "no.such.key=1", kerr.InvalidConfig},
			{resource{theGroup.kind, ""}, valid[theGroup], kerr.InvalidRequest},
			{resource{kmsg.ConfigResourceTypeClientMetrics, "m"}, "interval.ms=1000", kerr.InvalidRequest},
		} {
			changes := strings.Fields(valid[bad.on] + " " + bad.changes)
			require.ErrorIs(t, c.alter(bad.on, changes...), bad.want, bad.changes)
			require.ErrorIs(t, c.replace(bad.on, changes...), bad.want, bad.changes)
		}
		require.ErrorIs(t, c.alter(theCluster, "num.partitions+=1"), kerr.InvalidConfig)
		require.ErrorIs(t, c.alter(theLogger, "root=LOUD"), kerr.InvalidConfig)
		require.ErrorIs(t, c.alter(theLogger, "root=TRACE", "kafka=INFO"), kerr.InvalidConfig)
		require.ErrorIs(t, c.alter(theLogger, "root"), kerr.InvalidRequest)
		require.ErrorIs(t, c.replace(theLogger, "root=INFO"), kerr.InvalidRequest)
	}
	for r, pair := range valid {
		require.NoError(t, c.alter(r, pair))
		require.NoError(t, c.replace(r))
	}
	require.NoError(t, c.alter(theLogger, "root=TRACE"))
	require.Equal(t, before, c.stored(theCluster, theBroker, theGroup, theLogger))
}

func TestLogLevelIsDynamic(t *testing.T) {
	t.Parallel()
	var log *brokertest.Log
	c := startForConfigs(t, func(cfg *broker.Config) { log = brokertest.CaptureLog(cfg) })
	for _, level := range []string{"ERROR", "FATAL", "WARN", "INFO"} { // Each change logs a warning first.
		c.mustAlter(theLogger, "root="+level)
	}
	require.Equal(t, 2, log.Count("changing the log level"))
}

func TestListConfigResources(t *testing.T) {
	t.Parallel()
	c := startForConfigs(t)
	c.CreateTopic("t", nil)
	c.mustAlter(theGroup, "consumer.session.timeout.ms=9000")
	list := func(version int16, types ...int8) (all []resource) {
		resp := brokertest.Request[*kmsg.ListConfigResourcesResponse](c.Conn, &kmsg.ListConfigResourcesRequest{Version: version, ResourceTypes: types})
		require.Zero(t, resp.ErrorCode)
		for _, r := range resp.ConfigResources {
			all = append(all, resource{kmsg.ConfigResourceType(r.Type), r.Name})
		}
		return all
	}
	require.Empty(t, list(0))
	require.Equal(t, []resource{theTopic, theBroker, theLogger, theGroup}, list(1))
	require.Equal(t, []resource{theTopic, theGroup}, list(1, 32, 2, 32, 16))
	c.mustAlter(theGroup, "consumer.session.timeout.ms")
	require.Empty(t, list(1, 32))
	unknown := &kmsg.ListConfigResourcesRequest{Version: 1, ResourceTypes: []int8{2, 3}}
	require.Equal(t, kerr.UnsupportedVersion.Code, brokertest.Request[*kmsg.ListConfigResourcesResponse](c.Conn, unknown).ErrorCode)
}

// Below their level, configurations are rejected and the previous release can still open the data.
// UpdateFeatures raises the level, and never lowers it.
func TestConfigsWaitForUpdateFeatures(t *testing.T) {
	t.Parallel()
	const old = metafsm.ConfigLevel - 1
	disk := brokertest.OnFS(vfs.NewMem(1))
	start := func(level uint32) (*broker.Broker, configClient) {
		b := brokertest.Start(t, disk, brokertest.Small, func(cfg *broker.Config) { cfg.MaxLevel = level })
		return b, dialConfigs(t, b)
	}
	b, _ := start(old)
	brokertest.Stop(t, b)
	b, c := start(metafsm.MaxLevel)
	update := func(version int16, validateOnly bool, updates ...string) error {
		req := &kmsg.UpdateFeaturesRequest{Version: version, TimeoutMillis: 60_000, ValidateOnly: validateOnly}
		for _, u := range updates {
			name, value, _ := strings.Cut(u, "=")
			level, _ := strconv.ParseInt(value, 10, 16)
			req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: int16(level), UpgradeType: 3, AllowDowngrade: true})
		}
		resp := brokertest.Request[*kmsg.UpdateFeaturesResponse](c.Conn, req)
		require.Equal(t, version < 2 && resp.ErrorCode == 0, len(resp.Results) == len(updates))
		return errorWith(resp.ErrorCode, resp.ErrorMessage)
	}
	changes := map[resource]string{theCluster: "num.partitions=2", theBroker: "log.cleaner.backoff.ms=20", theGroup: "consumer.session.timeout.ms=9000"}
	for version := range int16(3) {
		for _, bad := range []string{"chronik.level=3", "chronik.level=99", "transaction.version=0", "group.version=2", "group.version=-1", "metadata.version=25", "other=1"} {
			require.ErrorIs(t, update(version, false, "chronik.level=5", bad), kerr.InvalidUpdateVersion, bad)
		}
		require.NoError(t, update(version, false, "transaction.version=2", "group.version=0"), "the present values")
		require.NoError(t, update(max(version, 1), true, "group.version=1"))
	}
	for r, pair := range changes {
		key, _, _ := strings.Cut(pair, "=")
		require.ErrorContains(t, c.alter(r, pair), "chronik cluster features upgrade")
		require.ErrorIs(t, c.replace(r, pair), kerr.InvalidRequest)
		require.NoError(t, c.alter(r, key))
		require.Empty(t, c.stored(r))
	}
	brokertest.Stop(t, b)
	b, c = start(old)
	require.ErrorIs(t, update(2, false, "group.version=1"), kerr.InvalidUpdateVersion)
	brokertest.Stop(t, b)

	b, c = start(metafsm.MaxLevel)
	require.NoError(t, update(0, false, "group.version=1"))
	require.EqualValues(t, metafsm.ConfigLevel, brokertest.Status(brokertest.Context(t), t, b).Level)
	require.ErrorContains(t, update(2, false, "group.version=0"), "cannot be downgraded")
	for r, pair := range changes {
		c.mustAlter(r, pair)
	}
}

// Every node reports a change as soon as another has acknowledged it. So do a restarted cluster and
// a node that joins later.
func TestConfigsReachEveryNode(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	var nodes []configClient
	for _, b := range c.Nodes {
		nodes = append(nodes, dialConfigs(t, b))
	}
	nodes[0].CreateTopic("t", nil)
	for i := range 15 {
		value := strconv.Itoa(10_000 + i)
		nodes[i%3].mustAlter(theCluster, "log.retention.ms="+value)
		require.Equal(t, value, *nodes[(i+1)%3].describe(theTopic, "retention.ms")[0].Value)
		nodes[i%3].mustAlter(theGroup, "consumer.session.timeout.ms="+value)
		require.Equal(t, value, *nodes[(i+2)%3].describe(theGroup, "consumer.session.timeout.ms")[0].Value)
	}
	want := nodes[0].stored(theCluster, theGroup)
	c.StopAll()
	c.Start(0, 1, 2)
	for _, b := range append(slices.Clone(c.Nodes), brokertest.StartConfig(t, c.JoinConfig())) {
		node := dialConfigs(t, b)
		require.Equal(t, want, node.stored(theCluster, theGroup))
		require.Equal(t, "10014", *node.describe(theTopic, "retention.ms")[0].Value)
	}
}
