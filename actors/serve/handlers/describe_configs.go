package handlers

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// describeConfigs serves DescribeConfigs for topics and brokers.
//
// Version notes: v1 adds synonyms, v3 types and documentation.
func (h *Handler) describeConfigs(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeConfigsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeConfigsResponse)
	image := h.opts.Metadata.Image()
	a := h.permissionsOf(r)
	for _, rq := range describedResources(q.Resources) {
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = rq.ResourceType, rq.ResourceName
		refuse := func(e *kerr.Error, message string) {
			out.ErrorCode, out.ErrorMessage = h.count(e), new(message)
		}
		switch denied := a.configures(toDescribeConfigs, configResource{rq.ResourceType, rq.ResourceName}); {
		case denied.err != nil:
			refuse(denied.err, denied.message)
		case rq.ResourceType == kmsg.ConfigResourceTypeTopic:
			switch t := image.Topic(rq.ResourceName); {
			case t != nil:
				out.Configs = describeTopicConfig(t, rq.ConfigNames)
			case metafsm.CheckTopicName(rq.ResourceName) != "":
				refuse(kerr.InvalidTopicException, metafsm.CheckTopicName(rq.ResourceName))
			default:
				refuse(kerr.UnknownTopicOrPartition, "The topic '"+rq.ResourceName+"' does not exist.")
			}
		case rq.ResourceType == kmsg.ConfigResourceTypeBroker:
			id, err := strconv.ParseInt(rq.ResourceName, 10, 32)
			switch {
			case rq.ResourceName == "":
				// The cluster-wide dynamic defaults: there are none.
			case err != nil || int32(id) != h.opts.Config.BrokerID:
				refuse(kerr.InvalidRequest, "Unexpected broker id, expected "+strconv.Itoa(int(h.opts.Config.BrokerID))+" but received "+rq.ResourceName+".")
			default:
				out.Configs = h.describeBrokerConfig(image.Broker(h.opts.Config.BrokerID), rq.ConfigNames)
			}
		default:
			refuse(kerr.InvalidRequest, "Only topic and broker configurations are supported.")
		}
		for j := range out.Configs {
			if !q.IncludeSynonyms {
				out.Configs[j].ConfigSynonyms = nil
			}
			if !q.IncludeDocumentation {
				out.Configs[j].Documentation = nil
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// describedResources returns each resource once, with all keys requested for it.
func describedResources(named []kmsg.DescribeConfigsRequestResource) []*kmsg.DescribeConfigsRequestResource {
	at := make(map[configResource]*kmsg.DescribeConfigsRequestResource, len(named))
	out := make([]*kmsg.DescribeConfigsRequestResource, 0, len(named))
	for i := range named {
		r := &named[i]
		key := configResource{r.ResourceType, r.ResourceName}
		switch first := at[key]; {
		case first == nil:
			at[key] = r
			out = append(out, r)
		case len(r.ConfigNames) == 0:
			first.ConfigNames = nil
		case len(first.ConfigNames) > 0:
			first.ConfigNames = append(first.ConfigNames, r.ConfigNames...)
		}
	}
	return out
}

// describeTopicConfig lists a topic's configuration; no names mean all, as in Kafka.
func describeTopicConfig(t *metafsm.Topic, names []string) []kmsg.DescribeConfigsResponseResourceConfig {
	var out []kmsg.DescribeConfigsResponseResourceConfig
	for _, k := range topicconfig.Keys() {
		if len(names) > 0 && !slices.Contains(names, k.Name) {
			continue
		}
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		c.Name, c.ConfigType = k.Name, kmsg.ConfigType(k.Type)
		c.Documentation = new(k.Doc)
		if v, ok := t.Override(k.Name); ok {
			c.Value, c.Source = new(v), kmsg.ConfigSourceDynamicTopicConfig
			c.ConfigSynonyms = append(c.ConfigSynonyms, synonym(k.Name, v, kmsg.ConfigSourceDynamicTopicConfig))
		} else {
			c.Value, c.Source, c.IsDefault = new(k.Default), kmsg.ConfigSourceDefaultConfig, true
		}
		if k.Synonym != "" {
			c.ConfigSynonyms = append(c.ConfigSynonyms, synonym(k.Synonym, k.Default, kmsg.ConfigSourceDefaultConfig))
		}
		out = append(out, c)
	}
	return out
}

func synonym(name, value string, source kmsg.ConfigSource) kmsg.DescribeConfigsResponseResourceConfigConfigSynonym {
	s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
	s.Name, s.Value, s.Source = name, new(value), source
	return s
}

// describeBrokerConfig lists this broker's configuration; b is nil before it is registered.
func (h *Handler) describeBrokerConfig(b *metafsm.Broker, names []string) []kmsg.DescribeConfigsResponseResourceConfig {
	out := h.describeExemptListeners(names)
	for _, k := range topicconfig.BrokerKeys() {
		if len(names) > 0 && !slices.Contains(names, k.Name) {
			continue
		}
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		c.Name, c.ConfigType, c.ReadOnly = k.Name, kmsg.ConfigType(k.Type), !k.Dynamic
		c.Documentation = new(k.Doc)
		c.Value, c.Source, c.IsDefault = new(k.Default), kmsg.ConfigSourceDefaultConfig, true
		if v, ok := h.brokerSetting(k.Name); ok && v != k.Default {
			c.Value, c.Source, c.IsDefault = new(v), kmsg.ConfigSourceStaticBrokerConfig, false
		}
		if b != nil && k.Dynamic {
			if v, ok := b.Override(k.Name); ok {
				c.Value, c.Source, c.IsDefault = new(v), kmsg.ConfigSourceDynamicBrokerConfig, false
				c.ConfigSynonyms = append(c.ConfigSynonyms, synonym(k.Name, v, kmsg.ConfigSourceDynamicBrokerConfig))
			}
		}
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b kmsg.DescribeConfigsResponseResourceConfig) int { return strings.Compare(a.Name, b.Name) })
	return out
}
