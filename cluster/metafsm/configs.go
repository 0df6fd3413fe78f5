package metafsm

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/topicconfig"
)

const (
	maxOverrides     = 256      // per topic
	maxOverrideBytes = 32 << 10 // of one value
)

// PlanTopicConfig converts incremental configuration changes (KIP-339) into the command to propose.
// List appends and subtractions are resolved against the image. If the changes are rejected, the
// command is nil and the result has the reason.
func PlanTopicConfig(i *Image, topic string, ops []topicconfig.Op) (*SetTopicConfig, Result) {
	t := i.Topic(topic)
	if t == nil {
		return nil, unknownTopic(topic)
	}
	current := t.OverrideMap()
	for _, op := range ops { // A list starts from the value that the topic inherits.
		if _, own := current[op.Key]; !own && (op.Kind == topicconfig.OpAppend || op.Kind == topicconfig.OpSubtract) {
			if v, ok := i.Defaults().Inherited(t, op.Key); ok {
				current[op.Key] = v
			}
		}
	}
	after, changed, err := topicconfig.Alter(current, ops)
	if err != nil {
		return nil, refuse(kerr.InvalidConfig, "%s", err.Error())
	}
	c := &SetTopicConfig{Topic: topic, ID: t.ID}
	for _, key := range changed {
		if v, ok := after[key]; ok {
			c.Set = append(c.Set, Override{Key: key, Value: v})
		} else {
			c.Unset = append(c.Unset, key)
		}
	}
	if res := Decide(i, c); res.Code != 0 {
		return nil, res
	}
	return c, Result{Topic: t}
}

// SetTopicConfig changes a topic's overrides: Set adds or replaces keys, Unset removes them. ID
// prevents the change from applying to a recreated topic of the same name; the zero ID skips that
// check.
type SetTopicConfig struct {
	Topic string
	ID    TopicID
	Set   []Override
	Unset []string
	// Replace drops all overrides that are not in Set (AlterConfigs).
	Replace bool
}

func (c *SetTopicConfig) kind() Kind { return KindSetTopicConfig }

func (c *SetTopicConfig) fields(x *codec) {
	x.str(&c.Topic)
	x.id(&c.ID)
	list(x, &c.Set, recordOf[Override])
	list(x, &c.Unset, (*codec).str)
	x.boolean(&c.Replace)
}

func (c *SetTopicConfig) apply(d *draft) Result {
	old := d.image.Topic(c.Topic)
	if old == nil || (c.ID != (TopicID{}) && c.ID != old.ID) {
		return unknownTopic(c.Topic)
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
		return refuse(kerr.InvalidConfig, "the configuration of topic '%s' is too large", c.Topic)
	}
	if slices.Equal(after, old.Overrides) {
		return Result{Topic: old}
	}
	t := *old
	t.Overrides = after
	t.deriveConfig(&d.image)
	d.putTopic(&t)
	return Result{Topic: &t}
}

func (c *SetTopicConfig) policy(_, after *Image) Result {
	t := after.Topic(c.Topic)
	return checkOverrides(after, t.Overrides, t.Factor)
}

// alterOverrides returns a changed copy, nil if nothing is left.
func alterOverrides(os, set []Override, unset []string) []Override {
	after := slices.Clone(os)
	for _, o := range set {
		at, found := searchOverride(after, o.Key)
		if found {
			after[at].Value = o.Value
		} else {
			after = slices.Insert(after, at, o)
		}
	}
	for _, key := range unset {
		if at, found := searchOverride(after, key); found {
			after = slices.Delete(after, at, at+1)
		}
	}
	if len(after) == 0 {
		return nil
	}
	return after
}

func searchOverride(os []Override, key string) (int, bool) {
	return slices.BinarySearchFunc(os, key, func(o Override, key string) int { return strings.Compare(o.Key, key) })
}

// validOverrides checks the order and size limits of the format.
func validOverrides(os []Override) bool {
	for at, o := range os {
		if o.Key == "" || len(o.Key) > maxNameBytes || len(o.Value) > maxOverrideBytes {
			return false
		}
		if at > 0 && os[at-1].Key >= o.Key {
			return false
		}
	}
	return len(os) <= maxOverrides
}

// keepAllLevel is the feature level from which cleanup.policy may be empty. Older binaries would
// fall back to the default and delete records.
const keepAllLevel = 2

// unmetLevel is the level from which a topic may have values beyond Chronik's limits (see
// [topicconfig.Unmet]). Earlier releases fall back to the default max.message.bytes of 1 MiB,
// and reject every further change of such a topic.
const unmetLevel = 3

// checkUnmet returns an error for the first such value.
func checkUnmet(os []Override, factor int16) error {
	for _, o := range os {
		if instead := topicconfig.Unmet(o.Key, o.Value, int(factor)); instead != "" {
			return &topicconfig.Error{Key: o.Key, Reason: "value " + o.Value + " cannot take effect: " + instead +
				"; to set it anyway, upgrade all nodes to this version and run 'chronik cluster features upgrade'"}
		}
	}
	return nil
}

// checkOverrides validates overrides against the table of keys, R19 and the cluster's feature
// level.
func checkOverrides(i *Image, os []Override, factor int16) Result {
	m := make(map[string]*string, len(os))
	for at := range os {
		m[os[at].Key] = &os[at].Value
	}
	c, err := topicconfig.Parse(m)
	if err == nil && i.level < unmetLevel {
		err = checkUnmet(os, factor)
	}
	if err == nil && c.Cleanup == 0 && i.level < keepAllLevel {
		err = &topicconfig.Error{Key: "cleanup.policy", Reason: "an empty value requires feature level 2; upgrade all nodes to this version and run 'chronik cluster features upgrade'"}
	}
	if ce, ok := errors.AsType[*topicconfig.Error](err); ok {
		return refuse(kerr.InvalidConfig, "%s", ce.Error())
	}
	return Result{}
}

var defaultConfig = topicconfig.Default()

// deriveConfig sets Config from Overrides and the cluster's defaults. Topics without overrides
// share one.
func (t *Topic) deriveConfig(i *Image) {
	t.Config = i.Defaults().topic
	if t.Internal {
		t.Config = &defaultConfig
	}
	if len(t.Overrides) > 0 {
		t.Config = new(t.Config.With(Pairs(t.Overrides)))
	}
}

// Pairs yields the keys and values of overrides.
func Pairs(os []Override) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, o := range os {
			if !yield(o.Key, o.Value) {
				return
			}
		}
	}
}
