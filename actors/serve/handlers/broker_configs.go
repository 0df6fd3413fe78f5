package handlers

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
	"chronik/protocol/text"
)

// alterBrokerConfig changes the dynamic configuration of a broker, or with an empty name the
// cluster's defaults. Deleting a key always succeeds, even an unknown one, because Kafka's tools
// clear every key that they might have set.
func (h *Handler) alterBrokerConfig(ctx context.Context, validateOnly bool, a *alteration) itemResult {
	image := h.opts.Metadata.Image()
	set, unset, res := a.resolve(func(op *topicconfig.Op) (string, itemResult) { return brokerValue(image, op, a.name == "") })
	switch {
	case res.err != nil:
		return res
	case a.name == "":
		return asBrokerError(h.setConfig(ctx, validateOnly, &metafsm.SetConfig{Resource: metafsm.ClusterDefaults, Set: set, Unset: unset, Replace: a.replace}))
	case !image.HasBrokerConfigs() && len(set) == 0:
		return itemResult{}
	case !image.HasBrokerConfigs():
		return needsLevel("Dynamic broker configuration", 2)
	}
	for _, o := range set { // Below this level, nodes that would ignore the other keys may be members.
		if !slices.Contains(firstBrokerKeys, o.Key) && image.Level() < metafsm.ConfigLevel {
			return needsLevel("Setting "+o.Key, metafsm.ConfigLevel)
		}
	}
	id, err := strconv.ParseInt(a.name, 10, 32)
	if err != nil {
		return rejection(kerr.InvalidRequest, "%q is not a valid broker id.", a.name)
	}
	cmd := &metafsm.SetBrokerConfig{ID: int32(id), Set: set, Unset: unset, Replace: a.replace}
	spareAccessFlags(cmd)
	decision := metafsm.Decide(image, cmd)
	if decision.Code != 0 || validateOnly {
		return fromResult(&decision)
	}
	return h.propose(ctx, cmd)
}

// firstBrokerKeys are the keys that can be set for a broker from feature level 2.
var firstBrokerKeys = []string{
	topicconfig.LeaderRate, topicconfig.FollowerRate,
	topicconfig.TransactionMaxTimeout, topicconfig.TransactionCleanup, topicconfig.TransactionalIDExpiration,
}

// brokerValue returns the value that an operation gives a broker key.
func brokerValue(image *metafsm.Image, op *topicconfig.Op, forCluster bool) (string, itemResult) {
	k, known := topicconfig.LookupBroker(op.Key)
	switch {
	case !known:
		return "", rejection(kerr.InvalidRequest, "%s is not a dynamic broker configuration. %s", op.Key, nearestBrokerKey(op.Key))
	case k.Scope == topicconfig.Static && k.Topic != "":
		return "", rejection(kerr.InvalidRequest, "%s is not a dynamic broker configuration, because its value would change nothing. %s", op.Key, k.Doc)
	case k.Scope == topicconfig.Static:
		return "", rejection(kerr.InvalidRequest, "%s is not a dynamic broker configuration. See 'chronik start --help' for the settings of a node.", op.Key)
	case k.Scope == topicconfig.ClusterWide && !forCluster:
		return "", rejection(kerr.InvalidRequest, "%s cannot be set for a single broker. Set it as a cluster default, with 'chronik config set' or --entity-default.", op.Key)
	}
	current, ok := image.Defaults().Override(op.Key) // Only cluster-wide keys are lists.
	if !ok {
		current = k.Default
	}
	value, err := op.Result(k.Type, current)
	if err == nil {
		err = k.Check(value)
	}
	if k.Type != topicconfig.List && (op.Kind == topicconfig.OpAppend || op.Kind == topicconfig.OpSubtract) {
		return "", invalidConfig(err)
	}
	return value, asBrokerError(invalidConfig(err))
}

// asBrokerError replaces INVALID_CONFIG with the code that Kafka returns for an invalid broker value.
func asBrokerError(res itemResult) itemResult {
	if res.err != nil && res.err.Code == kerr.InvalidConfig.Code {
		res.err = kerr.InvalidRequest
	}
	return res
}

// nearestBrokerKey returns a hint for an unknown broker key.
func nearestBrokerKey(name string) string {
	var names []string
	for _, k := range topicconfig.BrokerKeys() {
		if k.Scope != topicconfig.Static {
			names = append(names, k.Name)
		}
	}
	if k, ok := topicconfig.Lookup(name); ok && k.Synonym != "" {
		return "Did you mean " + k.Synonym + "?"
	}
	if near := text.Nearest(name, names); near != "" {
		return "Did you mean " + near + "?"
	}
	return "'chronik config describe --all' lists the keys."
}

// kafkaAuthorizer is the class name by which tools recognize a cluster with ACLs.
const kafkaAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// ExemptListenersKey is a broker configuration that DescribeConfigs returns only on request: the
// names of the broker's listeners that are exempt from ACLs, separated by commas.
const ExemptListenersKey = "chronik.acl.exempt.listeners"

// brokerSetting returns the node's own value of a broker key. The access policy and the feature
// level can change at run time.
func (h *Handler) brokerSetting(image *metafsm.Image, name string) (string, bool) {
	switch name {
	case "authorizer.class.name":
		return kafkaAuthorizer, h.authorizer().Policy().Enforced
	case "super.users":
		return strings.Join(h.authorizer().Policy().SuperUsers, ";"), true
	case "allow.everyone.if.no.acl.found":
		return strconv.FormatBool(h.authorizer().Policy().AllowIfNoACL), true
	case "group.coordinator.rebalance.protocols":
		return "classic,consumer", image.Level() >= metafsm.ConsumerProtocolLevel
	}
	v, ok := h.opts.Config.BrokerConfigs[name]
	return v, ok
}

// describeExemptListeners returns [ExemptListenersKey] if it is among names.
func (h *Handler) describeExemptListeners(names []string) []configEntry {
	if !slices.Contains(names, ExemptListenersKey) {
		return nil
	}
	c := kmsg.NewDescribeConfigsResponseResourceConfig()
	c.Name, c.ConfigType, c.ReadOnly, c.Source = ExemptListenersKey, kmsg.ConfigTypeList, true, kmsg.ConfigSourceStaticBrokerConfig
	c.Value = new("")
	if h.authorizer().ExemptsPlaintext() {
		c.Value = new(strings.Join(h.opts.Config.PlaintextListeners, ","))
	}
	return []configEntry{c}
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
		if k.Scope == topicconfig.PerBroker && !slices.ContainsFunc(cmd.Set, func(o metafsm.Override) bool { return o.Key == k.Name }) {
			cmd.Unset = append(cmd.Unset, k.Name)
		}
	}
}
