package metafsm

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

const maxFeatures = 64

// Feature levels that other packages check.
const (
	ConfigLevel           = 5 // cluster defaults and group configurations
	QuotaLevel            = 5 // client quotas
	ConsumerProtocolLevel = 5 // the consumer group protocol (KIP-848), and group.version 1
)

// SetLevel raises the cluster's feature level (R5). It fails with FEATURE_UPDATE_FAILED if a
// registered broker does not support the level. The level never decreases.
type SetLevel struct{ Level uint32 }

func (c *SetLevel) kind() Kind { return KindSetLevel }

func (c *SetLevel) fields(x *codec) { x.u32(&c.Level) }

func (c *SetLevel) apply(d *draft) Result {
	i := &d.image
	if c.Level < i.level {
		return refuse(kerr.InvalidUpdateVersion, "the cluster is already at feature level %d, which cannot be lowered", i.level)
	}
	if c.Level == i.level {
		return Result{}
	}
	for _, b := range i.brokers {
		if b.MaxLevel < c.Level {
			return refuse(kerr.FeatureUpdateFailed, "node %s supports levels up to %d only", b.Display(), b.MaxLevel)
		}
	}
	if i.level < epochsLevel && c.Level >= epochsLevel {
		d.exceedUnknown()
	}
	i.level = c.Level
	d.keepSuperUsers()
	return Result{}
}

// SetFeature finalizes a feature that clients see in ApiVersions (KIP-584), for
// example transaction.version. Level 0 removes it.
type SetFeature struct {
	Name  string
	Level int16
}

func (c *SetFeature) kind() Kind { return KindSetFeature }

func (c *SetFeature) fields(x *codec) { x.str(&c.Name); x.i16(&c.Level) }

func (f *Feature) fields(x *codec) { x.str(&f.Name); x.i16(&f.Level) }

func (c *SetFeature) apply(d *draft) Result {
	fs := d.image.features
	if !validName(c.Name) || c.Level < 0 {
		return refuse(kerr.InvalidRequest, "a feature needs a name and a non-negative level")
	}
	at, found := slices.BinarySearchFunc(fs, c.Name, func(f Feature, name string) int { return strings.Compare(f.Name, name) })
	switch {
	case found && c.Level == 0:
		fs = without(fs, at)
	case found:
		fs = slices.Clone(fs)
		fs[at].Level = c.Level
	case c.Level == 0:
	case len(fs) >= maxFeatures:
		return refuse(kerr.PolicyViolation, "a cluster can have at most %d features", maxFeatures)
	default:
		fs = with(fs, at, Feature{Name: c.Name, Level: c.Level})
	}
	d.image.features = fs
	return Result{}
}

const (
	// ProducerIDBlock is the usual size of a block of producer ids.
	ProducerIDBlock     = 1000
	maxProducerIDsBlock = 1_000_000
)

// AllocateProducerIDs reserves a block of producer IDs for a broker. If a response is lost and the
// broker asks again, IDs are wasted but remain unique. BootEpoch must be the broker's current boot
// epoch.
type AllocateProducerIDs struct {
	Broker    int32
	BootEpoch uint64
	Count     int32 // see ProducerIDBlock
}

func (c *AllocateProducerIDs) kind() Kind { return KindAllocateProducerIDs }

func (c *AllocateProducerIDs) fields(x *codec) {
	x.i32(&c.Broker)
	x.u64(&c.BootEpoch)
	x.i32(&c.Count)
}

func (c *AllocateProducerIDs) apply(d *draft) Result {
	i := &d.image
	b := i.Broker(c.Broker)
	switch {
	case b == nil:
		return refuse(kerr.BrokerIDNotRegistered, "broker %d is not registered", c.Broker)
	case b.BootEpoch != c.BootEpoch:
		return refuse(kerr.StaleBrokerEpoch, "broker %s is at boot epoch %d, not %d", b.Display(), b.BootEpoch, c.BootEpoch)
	case c.Count < 1 || c.Count > maxProducerIDsBlock:
		return refuse(kerr.InvalidRequest, "a block must have between 1 and %d producer ids", maxProducerIDsBlock)
	case i.next.producer > maxCounter:
		return refuse(kerr.PolicyViolation, "producer ids are exhausted")
	}
	first := i.next.producer
	i.next.producer += int64(c.Count)
	return Result{FirstID: first, Count: c.Count}
}
