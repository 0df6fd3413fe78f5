package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"chronik/actors/control/metadata"
	"chronik/cluster/metafsm"
	"chronik/cluster/quota"
)

// firstSetting is the lowest value of a setting. All keys accept it, and it affects no client.
const firstSetting = 2_000_000

// setting is a cluster default, a group's configuration or a quota. The value 0 means that it is not set.
type setting struct {
	name    string
	command func(value int) metafsm.Command
	read    func(*metafsm.Image) int

	acked int
	open  []int // values of changes with an unknown outcome, which may apply at any time
}

// configurer sets and deletes settings, one at a time, and checks that all nodes keep them.
type configurer struct {
	c        *clients
	settings []*setting // the first is the default of max.message.bytes
	changes  int
}

func (k *configurer) start() {
	k.settings = []*setting{configSetting(metafsm.ClusterDefaults, "", "message.max.bytes")}
	for _, name := range []string{"a", "b"} {
		k.settings = append(k.settings, configSetting(metafsm.GroupResource, name, "consumer.session.timeout.ms"), quotaSetting(name))
	}
	k.c.w.sim.Go("configurer", k.turn)
}

func configSetting(resource metafsm.ConfigResource, group, key string) *setting {
	return &setting{
		name: fmt.Sprintf("%s of %q", key, group),
		command: func(value int) metafsm.Command {
			if value == 0 {
				return &metafsm.SetConfig{Resource: resource, Name: group, Unset: []string{key}}
			}
			return &metafsm.SetConfig{Resource: resource, Name: group, Set: []metafsm.Override{{Key: key, Value: strconv.Itoa(value)}}}
		},
		read: func(image *metafsm.Image) int {
			text, _ := image.GroupConfig(group).Override(key)
			if resource == metafsm.ClusterDefaults {
				text, _ = image.Defaults().Override(key)
			}
			value, _ := strconv.Atoi(text)
			return value
		},
	}
}

func quotaSetting(user string) *setting {
	entity := quota.Entity{quota.User: {Kind: quota.Named, Name: user}}
	return &setting{
		name: "the quota of " + user,
		command: func(value int) metafsm.Command {
			change := quota.Change{Entry: quota.Entry{Entity: entity}}
			change.Limits[quota.ProducerByteRate], change.Remove[quota.ProducerByteRate] = float64(value), value == 0
			return &metafsm.AlterQuotas{Changes: []quota.Change{change}}
		},
		read: func(image *metafsm.Image) int {
			if e := image.Quotas().Get(entity); e != nil {
				return int(e.Limits[quota.ProducerByteRate])
			}
			return 0
		},
	}
}

func (k *configurer) turn() {
	w := k.c.w
	if w.stopped || w.err != nil {
		return
	}
	again := func() { w.sim.After(w.delay(200*time.Millisecond), "configurer", k.turn) }
	n := k.c.admin.node()
	if n == nil {
		again()
		return
	}
	s, value := k.settings[w.rng.IntN(len(k.settings))], 0
	if k.changes++; w.rng.IntN(4) > 0 {
		value = firstSetting + k.changes
	}
	s.open = append(s.open, value)
	k.c.ask("configurer", n, time.Second, func(reply func(any)) {
		n.Client().Go(s.command(value), func(r metadata.Reply) { reply(r) })
	}, func(x any, _ bool) {
		if r, ok := x.(metadata.Reply); ok && r.Err == nil {
			if r.Result.Code != 0 {
				w.failf("the value %d for %s was rejected: %v", value, s.name, r.Result)
			}
			s.acked, s.open = value, s.open[:len(s.open)-1]
			w.counts["setting changed"]++
		}
		again()
	})
}

// check compares the settings of a node that has caught up with the metadata leader's, and with the
// responses. Topics must follow the default, also if the node has restored them from a snapshot.
func (k *configurer) check(n *node) {
	if k.settings == nil {
		return
	}
	w, image := k.c.w, n.Image.Load()
	for _, s := range k.settings {
		if got, leader := s.read(image), s.read(w.image()); got != leader || got != s.acked && !slices.Contains(s.open, got) {
			w.failf("%s is %d on %s and %d on the leader, but %d was acknowledged last; unknown outcome: %v", s.name, got, n.name, leader, s.acked, s.open)
		}
	}
	limit := int64(k.settings[0].read(image))
	for _, t := range image.SortedTopics() {
		if got, inherits := t.Config.MaxMessageBytes, limit != 0 && !t.Internal; inherits && got != limit || !inherits && got >= firstSetting {
			w.failf("topic %s has max.message.bytes %d on %s, where the default is %d", t.Name, got, n.name, limit)
		}
	}
}
