package metafsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/topicconfig"
)

// Limits of [SetConfig].
const (
	MaxGroupConfigs     = 10_000 // groups with a configuration
	maxGroupNameBytes   = 1024
	maxConfigValueBytes = 255
)

// ConfigResource is what [SetConfig] changes. The numbers are those of Kafka's protocol.
type ConfigResource uint8

// The resources.
const (
	ClusterDefaults ConfigResource = 4
	GroupResource   ConfigResource = 32
)

// GroupConfig is the configuration of a group. It is independent of the group: it may exist before
// the group and outlives it.
type GroupConfig struct {
	Name      string
	Overrides []Override // sorted by key, never empty
	// Values is derived from Overrides.
	Values topicconfig.Group
}

func (g *GroupConfig) fields(x *codec) { x.str(&g.Name); list(x, &g.Overrides, recordOf[Override]) }

// Override returns the value of a key that is set on the group.
func (g *GroupConfig) Override(key string) (string, bool) { return overrideOf(g.Overrides, key) }

var noGroupConfig GroupConfig

// GroupConfig returns the configuration of a group, which is empty if it has none.
func (i *Image) GroupConfig(name string) *GroupConfig {
	if i.groupConfigs.size > 0 {
		if g, ok := i.groupConfigs.get(hashString(name), name); ok {
			return g
		}
	}
	return &noGroupConfig
}

// GroupConfigs returns all group configurations, sorted by name. It costs a sort.
func (i *Image) GroupConfigs() (all []*GroupConfig) {
	i.groupConfigs.root.each(func(_ string, g *GroupConfig) bool {
		all = append(all, g)
		return true
	})
	slices.SortFunc(all, func(a, b *GroupConfig) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (i *Image) putGroupConfig(g *GroupConfig) {
	g.Values, _ = topicconfig.ParseGroup(Pairs(g.Overrides)) // It may have values from a newer version.
	i.groupConfigs = i.groupConfigs.put(hashString(g.Name), g.Name, g)
}

// SetConfig changes the cluster's defaults or the configuration of a group. Set adds or replaces
// keys; Unset removes them.
type SetConfig struct {
	Resource ConfigResource
	Name     string // of the group; empty for the defaults
	Set      []Override
	Unset    []string
	// Replace removes all keys that are not in Set (AlterConfigs).
	Replace bool
}

func (c *SetConfig) kind() Kind { return KindSetConfig }

func (c *SetConfig) level() uint32 { return ConfigLevel }

func (c *SetConfig) fields(x *codec) {
	small(x, &c.Resource)
	x.str(&c.Name)
	list(x, &c.Set, recordOf[Override])
	list(x, &c.Unset, (*codec).str)
	x.boolean(&c.Replace)
}

// After returns the overrides that the resource has if the command is applied to an image.
func (c *SetConfig) After(i *Image) []Override {
	var before []Override
	switch {
	case c.Replace:
	case c.Resource == GroupResource:
		before = i.GroupConfig(c.Name).Overrides
	default:
		before = i.Defaults().Overrides
	}
	return alterOverrides(before, c.Set, c.Unset)
}

func (c *SetConfig) apply(d *draft) Result {
	if c.Resource != ClusterDefaults && c.Resource != GroupResource || (c.Resource == ClusterDefaults) != (c.Name == "") {
		return refuse(kerr.InvalidRequest, "a configuration belongs either to the cluster, without a name, or to a named group")
	}
	if len(c.Set) > maxOverrides || len(c.Unset) > maxOverrides {
		return refuse(kerr.InvalidConfig, "at most %d configurations can be changed in one request", maxOverrides)
	}
	i := &d.image
	after := c.After(i)
	switch {
	case !validConfig(after):
		return refuse(kerr.InvalidConfig, "the configuration is too large: a key or value can have at most %d bytes", maxConfigValueBytes)
	case c.Resource == ClusterDefaults:
		return d.setDefaults(after)
	case len(after) == 0:
		i.groupConfigs = i.groupConfigs.drop(hashString(c.Name), c.Name)
	case len(c.Name) > maxGroupNameBytes:
		return refuse(kerr.InvalidRequest, "the name of a group with a configuration can have at most %d bytes", maxGroupNameBytes)
	case i.groupConfigs.size >= MaxGroupConfigs && len(i.GroupConfig(c.Name).Overrides) == 0:
		return refuse(kerr.PolicyViolation, "at most %d groups can have a configuration: remove those of unused groups, see 'chronik config list'", MaxGroupConfigs)
	default:
		i.putGroupConfig(&GroupConfig{Name: c.Name, Overrides: after})
	}
	return Result{}
}

// policy checks only what the command sets, so that a deletion always succeeds.
func (c *SetConfig) policy(_, after *Image) Result {
	if c.Resource == ClusterDefaults {
		return checkDefaults(after, c.Set)
	}
	if _, err := topicconfig.ParseGroup(Pairs(c.Set)); err != nil {
		return refuse(kerr.InvalidConfig, "%s", err.Error())
	}
	return Result{}
}

func validConfig(os []Override) bool {
	return validOverrides(os) && !slices.ContainsFunc(os, func(o Override) bool { return len(o.Value) > maxConfigValueBytes })
}

// addConfigs restores the defaults, from which addTopics derives, and the group configurations.
func (s *state) addConfigs() error {
	if !validConfig(s.defaults) || len(s.groupConfigs) > MaxGroupConfigs {
		return errors.New("the cluster's defaults are invalid, or too many groups have a configuration")
	}
	s.image.defaults = newDefaults(s.defaults)
	last := ""
	for _, g := range s.groupConfigs {
		if g.Name <= last || len(g.Name) > maxGroupNameBytes || len(g.Overrides) == 0 || !validConfig(g.Overrides) {
			return fmt.Errorf("the configuration of group %.300q is out of order or malformed", g.Name)
		}
		last = g.Name
		s.image.putGroupConfig(g)
	}
	return nil
}
