package handlers

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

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
