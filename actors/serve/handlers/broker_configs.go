package handlers

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
)

// alterBrokerConfig changes what a broker can be told while it runs. What is not set goes
// back to its default, also if there is no such key: Kafka's tools clear what they may
// have set.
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
			return rejection(kerr.InvalidRequest, "%s is given when the broker starts; see chronik start --help.", op.Key)
		case err != nil:
			return rejection(kerr.InvalidConfig, "%s", err.Error())
		}
		values[op.Key] = op.Value
	}
	cmd.Set = overrides(values)
	image := h.opts.Metadata.Image()
	switch {
	case a.name == "" && len(cmd.Set) == 0:
		return itemResult{} // there are no defaults of all brokers
	case a.name == "":
		return rejection(kerr.InvalidRequest, "Brokers are configured one by one: name one.")
	case !image.HasBrokerConfigs() && len(cmd.Set) == 0:
		return itemResult{}
	case !image.HasBrokerConfigs():
		return rejection(kerr.InvalidRequest, "Brokers can be configured once all run this version and 'chronik cluster features upgrade' was run.")
	}
	id, err := strconv.ParseInt(a.name, 10, 32)
	if err != nil {
		return rejection(kerr.InvalidRequest, "%q is not the id of a broker.", a.name)
	}
	cmd.ID = int32(id)
	spareAccessFlags(cmd)
	decision := metafsm.Decide(image, cmd)
	if decision.Code != 0 || validateOnly {
		return fromResult(&decision)
	}
	return h.propose(ctx, cmd)
}
