package handlers

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// alterBrokerConfig changes a broker's dynamic configuration. Deleting a key always succeeds, even
// an unknown one, because Kafka's tools clear every key that they might have set.
func (h *Handler) alterBrokerConfig(ctx context.Context, validateOnly bool, a *alteration) itemResult {
	cmd := &metafsm.SetBrokerConfig{Replace: a.replace}
	values := make(map[string]*string, len(a.ops))
	for _, op := range a.ops {
		if op.Kind == topicconfig.OpDelete {
			cmd.Unset = append(cmd.Unset, op.Key)
			continue
		}
		err := topicconfig.CheckBroker(op)
		switch {
		case errors.Is(err, topicconfig.ErrStatic):
			return rejection(kerr.InvalidRequest, "%s is not a dynamic broker configuration. See 'chronik start --help' for the settings of a node.", op.Key)
		case err != nil:
			return rejection(kerr.InvalidConfig, "%s", err.Error())
		}
		values[op.Key] = op.Value
	}
	cmd.Set = overrides(values)
	image := h.opts.Metadata.Image()
	switch {
	case a.name == "" && len(cmd.Set) == 0:
		return itemResult{} // there are no cluster-wide defaults
	case a.name == "":
		return rejection(kerr.InvalidRequest, "Cluster-wide broker defaults are not supported. Specify a broker id.")
	case !image.HasBrokerConfigs() && len(cmd.Set) == 0:
		return itemResult{}
	case !image.HasBrokerConfigs():
		return rejection(kerr.InvalidRequest, "Dynamic broker configuration requires feature level 2. Upgrade all nodes, then run 'chronik cluster features upgrade'.")
	}
	id, err := strconv.ParseInt(a.name, 10, 32)
	if err != nil {
		return rejection(kerr.InvalidRequest, "%q is not a valid broker id.", a.name)
	}
	cmd.ID = int32(id)
	spareAccessFlags(cmd)
	decision := metafsm.Decide(image, cmd)
	if decision.Code != 0 || validateOnly {
		return fromResult(&decision)
	}
	return h.propose(ctx, cmd)
}

// kafkaAuthorizer is the class name by which tools recognize a cluster with ACLs.
const kafkaAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// ExemptListenersKey is a broker configuration that DescribeConfigs returns only on request: the
// names of the broker's listeners that are exempt from ACLs, separated by commas.
const ExemptListenersKey = "chronik.acl.exempt.listeners"

// brokerSetting returns a read-only broker configuration. The access policy can change at run time.
func (h *Handler) brokerSetting(name string) (string, bool) {
	switch p := h.authorizer().Policy(); name {
	case "authorizer.class.name":
		return kafkaAuthorizer, p.Enforced
	case "super.users":
		return strings.Join(p.SuperUsers, ";"), true
	case "allow.everyone.if.no.acl.found":
		return strconv.FormatBool(p.AllowIfNoACL), true
	}
	v, ok := h.opts.Config.BrokerConfigs[name]
	return v, ok
}

// describeExemptListeners returns [ExemptListenersKey] if it is among names.
func (h *Handler) describeExemptListeners(names []string) []kmsg.DescribeConfigsResponseResourceConfig {
	if !slices.Contains(names, ExemptListenersKey) {
		return nil
	}
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.ConfigType, c.ReadOnly, c.Source = ExemptListenersKey, kmsg.ConfigTypeList, true, kmsg.ConfigSourceStaticBrokerConfig
	c.Value = new("")
	if h.authorizer().ExemptsPlaintext() {
		c.Value = new(strings.Join(h.opts.Config.PlaintextListeners, ","))
	}
	return []kmsg.DescribeConfigsResponseResourceConfig{c}
}

// spareAccessFlags keeps a client's change from removing the access flags that a node has published
// in its broker configuration.
func spareAccessFlags(cmd *metafsm.SetBrokerConfig) {
	cmd.Unset = slices.DeleteFunc(cmd.Unset, metafsm.IsAccessFlagKey)
	if !cmd.Replace {
		return
	}
	cmd.Replace = false
	for _, k := range topicconfig.BrokerKeys() {
		if k.Dynamic && !slices.ContainsFunc(cmd.Set, func(o metafsm.Override) bool { return o.Key == k.Name }) {
			cmd.Unset = append(cmd.Unset, k.Name)
		}
	}
}
