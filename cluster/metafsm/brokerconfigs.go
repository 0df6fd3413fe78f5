package metafsm

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/topicconfig"
)

// brokerConfigLevel is the feature level that adds dynamic broker configurations.
const brokerConfigLevel = 2

// HasBrokerConfigs reports whether the cluster's feature level allows [SetBrokerConfig].
func (i *Image) HasBrokerConfigs() bool { return i.level >= brokerConfigLevel }

// BrokerSettings returns the dynamic settings of a broker: its own over the cluster's defaults. It
// parses the broker's values, so it is not for the hot path.
func (i *Image) BrokerSettings(id int32) topicconfig.Dynamic {
	return i.Defaults().With(Pairs(i.brokerOverrides(id)))
}

// SameSettings reports whether two images have the same values for [Image.BrokerSettings].
func (i *Image) SameSettings(other *Image, id int32) bool {
	return slices.Equal(i.Defaults().Overrides, other.Defaults().Overrides) && slices.Equal(i.brokerOverrides(id), other.brokerOverrides(id))
}

func (i *Image) brokerOverrides(id int32) []Override {
	if b := i.Broker(id); b != nil {
		return b.Overrides
	}
	return nil
}

// SetBrokerConfig changes a broker's dynamic configuration, which survives restarts. Set adds or
// replaces keys; Unset removes them.
type SetBrokerConfig struct {
	ID    int32
	Set   []Override
	Unset []string
	// Replace removes all keys that are not in Set (AlterConfigs).
	Replace bool
}

func (c *SetBrokerConfig) kind() Kind { return KindSetBrokerConfig }

func (c *SetBrokerConfig) level() uint32 { return brokerConfigLevel }

func (c *SetBrokerConfig) fields(x *codec) {
	x.i32(&c.ID)
	list(x, &c.Set, recordOf[Override])
	list(x, &c.Unset, (*codec).str)
	x.boolean(&c.Replace)
}

func (c *SetBrokerConfig) apply(d *draft) Result {
	old := d.image.Broker(c.ID)
	if old == nil {
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.ID)
	}
	if len(c.Set) > maxOverrides || len(c.Unset) > maxOverrides {
		return refuse(kerr.InvalidConfig, "at most %d configurations can be changed in one request", maxOverrides)
	}
	after := old.Overrides
	if c.Replace {
		after = nil
	}
	after = alterOverrides(after, c.Set, c.Unset)
	if !validOverrides(after) {
		return refuse(kerr.InvalidConfig, "the configuration of broker %s is too large", old.Display())
	}
	if !slices.Equal(after, old.Overrides) {
		b := *old
		b.Overrides = after
		d.putBroker(&b)
		d.keepSuperUsers()
	}
	return Result{BrokerID: c.ID}
}
