package handlers

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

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
