package handlers

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// resolve returns the keys that an alteration sets, with the values that value gives them, and the
// keys that it deletes.
func (a *alteration) resolve(value func(*topicconfig.Op) (string, itemResult)) (set []metafsm.Override, unset []string, res itemResult) {
	values := make(map[string]*string, len(a.ops))
	for i := range a.ops {
		op := &a.ops[i]
		if op.Kind == topicconfig.OpDelete {
			unset = append(unset, op.Key)
			continue
		}
		v, res := value(op)
		if res.err != nil {
			return nil, nil, res
		}
		values[op.Key] = &v
	}
	return overrides(values), unset, itemResult{}
}

// invalidConfig returns INVALID_CONFIG for an error, and success for nil.
func invalidConfig(err error) itemResult {
	if err == nil {
		return itemResult{}
	}
	return rejection(kerr.InvalidConfig, "%s", err.Error())
}

func needsLevel(what string, level uint32) itemResult {
	return rejection(kerr.InvalidRequest, "%s requires feature level %d. Upgrade all nodes, then run 'chronik cluster features upgrade'.", what, level)
}

// alterGroupConfig changes the configuration of a group, which need not exist.
func (h *Handler) alterGroupConfig(ctx context.Context, validateOnly bool, a *alteration) itemResult {
	set, unset, res := a.resolve(func(op *topicconfig.Op) (string, itemResult) {
		v, err := op.Result(topicconfig.Int, "")
		return v, invalidConfig(err)
	})
	if res.err != nil {
		return res
	}
	return h.setConfig(ctx, validateOnly, &metafsm.SetConfig{Resource: metafsm.GroupResource, Name: a.name, Set: set, Unset: unset, Replace: a.replace})
}

// setConfig validates and proposes a change of the cluster's defaults or of a group's configuration.
func (h *Handler) setConfig(ctx context.Context, validateOnly bool, cmd *metafsm.SetConfig) itemResult {
	image := h.opts.Metadata.Image()
	switch {
	case image.Level() >= metafsm.ConfigLevel:
	case len(cmd.Set) == 0:
		return itemResult{} // There is nothing to delete.
	case cmd.Resource == metafsm.GroupResource:
		return needsLevel("A group configuration", metafsm.ConfigLevel)
	default:
		return needsLevel("A cluster default", metafsm.ConfigLevel)
	}
	if decision := metafsm.Decide(image, cmd); decision.Code != 0 {
		return fromResult(&decision)
	}
	if res := invalidConfig(h.checkGroupTimers(image, cmd)); res.err != nil || validateOnly {
		return res
	}
	return h.propose(ctx, cmd)
}

// checkGroupTimers compares the group keys that result from a command with this node's bounds, if
// the command sets any.
func (h *Handler) checkGroupTimers(image *metafsm.Image, cmd *metafsm.SetConfig) error {
	limits, after := &h.opts.Config.Consumer, metafsm.Pairs(cmd.After(image))
	if cmd.Resource == metafsm.GroupResource && len(cmd.Set) > 0 {
		group, _ := topicconfig.ParseGroup(after)
		return limits.Check(&image.Defaults().Group, &group, "")
	}
	for _, k := range topicconfig.GroupKeys() {
		if slices.ContainsFunc(cmd.Set, func(o metafsm.Override) bool { return o.Key == k.Synonym() }) {
			cluster := topicconfig.Dynamic{}.With(after)
			return limits.Check(&cluster.Group, new(topicconfig.Group), "group.")
		}
	}
	return nil
}
