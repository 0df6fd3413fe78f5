package conformance

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// setting is a valid configuration entry of a resource.
type setting struct {
	how        string
	kind       kmsg.ConfigResourceType
	resource   string
	key, value string
}

// The broker of both Kafka and Chronik has the id 1.
var (
	clusterSetting = setting{"of the cluster", kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "1000000000"}
	brokerSetting  = setting{"of one broker", kmsg.ConfigResourceTypeBroker, "1", "log.cleaner.backoff.ms", "20000"}
	groupSetting   = setting{"of a group", kmsg.ConfigResourceTypeGroupConfig, "configured", "consumer.session.timeout.ms", "50000"}
)

// ofResources runs first, while there are few resources.
var ofResources = []api{{key: kmsg.ListConfigResources, prepare: groupSetting.store, request: func(_ *world, _ int16, _ *own) kmsg.Request {
	return &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
}}}

// ofSettings are the APIs that change the cluster's settings, so they run last.
var ofSettings = slices.Concat(clusterSetting.apis(), brokerSetting.apis(), groupSetting.apis(), []api{
	{key: kmsg.DescribeConfigs, how: "of a topic with a cluster default", only: noVariants, prepare: clusterSetting.store, request: setting{
		kind: kmsg.ConfigResourceTypeTopic, resource: "records", key: "retention.ms",
	}.describe},
	{key: kmsg.DescribeConfigs, how: "of a broker with a cluster default", only: noVariants, prepare: clusterSetting.store, request: setting{
		kind: kmsg.ConfigResourceTypeBroker, resource: "1", key: clusterSetting.key,
	}.describe},
	clusterSetting.with("log.cleanup.policy", "nothing"), clusterSetting.with("message.max.bytes", "-1"), clusterSetting.with("node.id", "2"),
	clusterSetting.with("log.retention.ms", "-2"), brokerSetting.with("log.dirs", "elsewhere"), brokerSetting.with("log.cleaner.backoff.ms", "-1"),
	groupSetting.with("consumer.session.timeout.ms", "1"), groupSetting.with("consumer.session.timeout.ms", "2000000000"),
	groupSetting.with("consumer.heartbeat.interval.ms", "0"), groupSetting.with("consumer.heartbeat.interval.ms", "60000"),
	groupSetting.with("consumer.assignment.interval.ms", "0"), groupSetting.with("consumer.assignment.interval.ms", "-2"),
	{key: kmsg.UpdateFeatures, request: updateFeature("group.version", 1)},
	{key: kmsg.UpdateFeatures, how: "of transactions", only: noVariants, request: updateFeature("transaction.version", 2)},
	{key: kmsg.UpdateFeatures, how: "of the metadata", only: noVariants, request: updateFeature("metadata.version", 1000)},
	{key: kmsg.DescribeClientQuotas, how: "that exist", prepare: storeQuotas, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: new("alice")}}}
	}},
	quotasOf("user", kmsg.QuotasMatchTypeAny), quotasOf("client-id", kmsg.QuotasMatchTypeDefault), quotasOf("ip", kmsg.QuotasMatchTypeAny),
	{key: kmsg.DescribeClientQuotas, how: "of a user and an address", only: noVariants, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{
			{EntityType: "user", MatchType: kmsg.QuotasMatchTypeAny}, {EntityType: "ip", MatchType: kmsg.QuotasMatchTypeAny},
		}}
	}},
	alteringQuota("of a user", "", "producer_byte_rate", user("bob")),
	alteringQuota("of a user and a client", "^Entries.Entity", "consumer_byte_rate", user("bob"), entity{Type: "client-id", Name: new("app")}),
	alteringQuota("of request time", "^Entries.Ops.Value", "request_percentage", user("bob")),
	alteringQuota("of mutations", "^Entries.Ops.Value", "controller_mutation_rate", user("bob")),
	alteringQuota("of an address", `^Entries.(Ops.Value|Entity.Name)`, "connection_creation_rate", address),
	alteringQuota("of an address with a byte rate", noVariants, "producer_byte_rate", address),
	alteringQuota("of a user with a connection rate", noVariants, "connection_creation_rate", user("bob")),
	alteringQuota("of a user and an address", noVariants, "connection_creation_rate", user("bob"), address),
})

func (s setting) apis() []api {
	const only = `^(Resources\.(Conf|ResourceName)|Resources: repeated|Include|Validate)`
	return []api{
		{key: kmsg.DescribeConfigs, how: s.how, only: only, prepare: s.store, request: s.describe},
		{key: kmsg.IncrementalAlterConfigs, how: s.how, only: only, request: s.alter},
		{key: kmsg.AlterConfigs, how: s.how, only: only, request: func(_ *world, _ int16, _ *own) kmsg.Request {
			return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: s.kind, ResourceName: s.resource, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: s.key, Value: new(s.value)}},
			}}}
		}},
	}
}

// with is a request that sets another entry of the resource.
func (s setting) with(key, value string) api {
	s.key, s.value = key, value
	return api{key: kmsg.IncrementalAlterConfigs, how: s.how + " with " + key + "=" + value, from: 1, only: noVariants, request: s.alter}
}

func (s setting) describe(*world, int16, *own) kmsg.Request {
	return &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: s.kind, ResourceName: s.resource, ConfigNames: []string{s.key},
	}}}
}

func (s setting) alter(*world, int16, *own) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: s.kind, ResourceName: s.resource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: s.key, Value: new(s.value)}},
	}}}
}

// store sets the entry and waits until the broker reports it.
func (s setting) store(p *peer, _ *own) error {
	if _, err := await(p, s.alter(nil, 0, nil), func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode }); err != nil {
		return err
	}
	_, err := await(p, s.describe(nil, 0, nil), func(r *kmsg.DescribeConfigsResponse) int16 {
		if c := r.Resources[0].Configs; len(c) == 0 || c[0].Value == nil || *c[0].Value != s.value {
			return kerr.InvalidConfig.Code
		}
		return 0
	})
	return err
}

func updateFeature(name string, level int16) func(*world, int16, *own) kmsg.Request {
	return func(*world, int16, *own) kmsg.Request {
		return &kmsg.UpdateFeaturesRequest{TimeoutMillis: 30_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{
			Feature: name, MaxVersionLevel: level, UpgradeType: 1,
		}}}
	}
}

type entity = kmsg.AlterClientQuotasRequestEntryEntity

var address = entity{Type: "ip", Name: new("192.0.2.1")}

func user(name string) entity { return entity{Type: "user", Name: &name} }

// quota is too high to throttle the test.
func quota(key string, of ...entity) kmsg.AlterClientQuotasRequestEntry {
	return kmsg.AlterClientQuotasRequestEntry{Entity: slices.Clone(of), Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: 1e9}}}
}

func alteringQuota(how, only, key string, of ...entity) api {
	return api{key: kmsg.AlterClientQuotas, how: how, only: only, request: func(_ *world, _ int16, _ *own) kmsg.Request {
		entry := quota(key, of...)
		entry.Entity[0].Name = new(*of[0].Name) // Variants write through the pointer.
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
	}}
}

func quotasOf(kind string, match kmsg.QuotasMatchType) api {
	return api{key: kmsg.DescribeClientQuotas, how: "by " + kind, only: "^Strict", request: func(_ *world, _ int16, _ *own) kmsg.Request {
		return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: kind, MatchType: match}}}
	}}
}

// storeQuotas sets quotas of five entities and waits until the broker reports them.
func storeQuotas(p *peer, _ *own) error {
	anyClient := entity{Type: "client-id"}
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
		quota("producer_byte_rate", user("alice")), quota("consumer_byte_rate", user("alice"), anyClient),
		quota("consumer_byte_rate", entity{Type: "user"}), quota("producer_byte_rate", anyClient), quota("connection_creation_rate", address),
	}}
	if _, err := await(p, req, func(r *kmsg.AlterClientQuotasResponse) int16 { return r.Entries[0].ErrorCode }); err != nil {
		return err
	}
	_, err := await(p, &kmsg.DescribeClientQuotasRequest{}, func(r *kmsg.DescribeClientQuotasResponse) int16 {
		if len(r.Entries) < len(req.Entries) {
			return kerr.InvalidRequest.Code
		}
		return 0
	})
	return err
}
