package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/topicconfig"
)

// ConfigResource is a broker, a broker's logger or a group. A broker without a name stands for the
// cluster's defaults.
type ConfigResource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// ClusterDefaults is the resource that holds the defaults of a cluster.
var ClusterDefaults = ConfigResource{Type: kmsg.ConfigResourceTypeBroker}

// Kind returns "cluster", "broker", "logger" or "group".
func (r ConfigResource) Kind() string {
	switch {
	case r == ClusterDefaults:
		return "cluster"
	case r.Type == kmsg.ConfigResourceTypeBroker:
		return "broker"
	case r.Type == kmsg.ConfigResourceTypeBrokerLogger:
		return "logger"
	}
	return "group"
}

func (r ConfigResource) String() string { return strings.TrimSuffix(r.Kind()+" "+r.Name, " ") }

// Owns reports whether a value with the given source is set on the resource itself.
func (r ConfigResource) Owns(source kmsg.ConfigSource) bool {
	return source == map[string]kmsg.ConfigSource{
		"cluster": kmsg.ConfigSourceDynamicDefaultBrokerConfig, "broker": kmsg.ConfigSourceDynamicBrokerConfig,
		"logger": kmsg.ConfigSourceDynamicBrokerLoggerConfig, "group": kmsg.ConfigSourceGroupConfig,
	}[r.Kind()]
}

func (r ConfigResource) failure(code int16, message *string, op kmsg.ACLOperation) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("%s: %w", r, KafkaError(Denied(kerr.ErrorForCode(code), OnCluster(op), OnGroup(op, r.Name)), *cmp.Or(message, new(""))))
}

// ConfigEntry is a described key with its synonyms.
type ConfigEntry = kmsg.DescribeConfigsResponseResourceConfig

// DescribeConfig returns the keys of a resource, sorted by name.
func DescribeConfig(ctx context.Context, c *kgo.Client, r ConfigResource) ([]ConfigEntry, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources, req.IncludeSynonyms = []kmsg.DescribeConfigsRequestResource{{ResourceType: r.Type, ResourceName: r.Name}}, true
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r, KafkaError(err, ""))
	}
	if len(resp.Resources) != 1 {
		return nil, fmt.Errorf("%s: the response has %d results instead of one", r, len(resp.Resources))
	}
	got := &resp.Resources[0]
	slices.SortFunc(got.Configs, func(a, b ConfigEntry) int { return strings.Compare(a.Name, b.Name) })
	return got.Configs, r.failure(got.ErrorCode, got.ErrorMessage, ToDescribeConfigs)
}

// OwnConfig returns the values that are set on a resource, except the secret ones.
func OwnConfig(ctx context.Context, c *kgo.Client, r ConfigResource) (map[string]string, error) {
	entries, err := DescribeConfig(ctx, c, r)
	own := make(map[string]string)
	for i := range entries {
		if e := &entries[i]; r.Owns(e.Source) && e.Value != nil {
			own[e.Name] = *e.Value
		}
	}
	return own, err
}

// AlterConfig applies all changes to a resource, or none.
func AlterConfig(ctx context.Context, c *kgo.Client, r ConfigResource, ops []topicconfig.Op, validateOnly bool) error {
	one := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: r.Type, ResourceName: r.Name}
	for _, op := range ops {
		one.Configs = append(one.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: op.Key, Op: kmsg.IncrementalAlterConfigOp(op.Kind), Value: op.Value})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources, req.ValidateOnly = []kmsg.IncrementalAlterConfigsRequestResource{one}, validateOnly
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return fmt.Errorf("%s: %w", r, KafkaError(err, ""))
	}
	if len(resp.Resources) != 1 {
		return fmt.Errorf("%s: the response has %d results instead of one", r, len(resp.Resources))
	}
	return r.failure(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage, ToAlterConfigs)
}

// ListConfigResources returns the sorted names of the resources of a type, including those that the
// user may not describe. Groups are listed if they have a configuration. The error is
// kerr.UnsupportedVersion for Kafka before 4.1, and for earlier releases of Chronik.
func ListConfigResources(ctx context.Context, c *kgo.Client, t kmsg.ConfigResourceType) (names []string, err error) {
	versions, err := RetryDial(ctx, func() (*kmsg.ApiVersionsResponse, error) { return APIVersions(ctx, c) })
	if err != nil {
		return nil, KafkaError(err, "")
	}
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(t)}
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == req.Key() && k.MaxVersion > 0 }) {
		return nil, KafkaError(kerr.UnsupportedVersion, "the cluster's release cannot list configurations")
	}
	resp, err := RetryDial(ctx, func() (*kmsg.ListConfigResourcesResponse, error) { return req.RequestWith(ctx, c) })
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, RequestError(err, OnCluster(ToDescribeConfigs))
	}
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names, nil
}
