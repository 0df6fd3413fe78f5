package metafsm

import (
	"fmt"

	"chronik/cluster/authz"
)

// rebuild checks a decoded state and makes the derived parts of its image. The
// digest has shown that the bytes are those that were written; the checks here
// are for what a bug could have written, because a machine must never start
// from a state that its commands could not have made.
func (s *state) rebuild() error {
	for _, check := range []func() error{s.checkCounters, s.checkBrokers, s.checkShards, s.addConfigs, s.addTopics, s.checkMoves, s.checkFeatures, s.checkCredentials, s.addACLs, s.checkAccess, s.addQuotas} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (s *state) checkCounters() error {
	n := s.image.next
	if n.broker < 1 || n.shard < 1 || n.partition < 1 || n.producer < 0 || n.epoch < 0 || n.shard > maxCounter+1 || n.partition > maxCounter+1 {
		return fmt.Errorf("counters %+v out of range", n)
	}
	return nil
}

func (s *state) checkBrokers() error {
	names := make(map[string]bool, len(s.image.brokers))
	last := int32(0)
	for _, b := range s.image.brokers {
		if b.ID <= last || b.ID >= s.image.next.broker || names[b.Name] {
			return fmt.Errorf("broker %d (%s) is out of order, beyond the id counter or duplicated", b.ID, b.Name)
		}
		if !validOverrides(b.Overrides) {
			return fmt.Errorf("broker %d (%s) has an invalid configuration", b.ID, b.Name)
		}
		last = b.ID
		names[b.Name] = true
	}
	return nil
}

func (s *state) checkShards() error {
	i := s.image
	last := uint64(0)
	for _, sh := range i.shards {
		if sh.ID <= last || sh.ID >= i.next.shard || sh.Kind < Meta || sh.Kind > Data {
			return fmt.Errorf("shard %d is out of order, beyond the id counter or of an unknown kind", sh.ID)
		}
		last = sh.ID
		ids := make(map[uint64]bool, len(sh.Replicas))
		for _, r := range sh.Replicas {
			if i.Broker(r.NodeID) == nil || r.ReplicaID >= sh.nextReplica || ids[r.ReplicaID] {
				return fmt.Errorf("replica %d of shard %d on broker %d has an unknown broker, is beyond the id counter or is duplicated", r.ReplicaID, sh.ID, r.NodeID)
			}
			ids[r.ReplicaID] = true
		}
		for id := range sh.Closing() {
			if id >= i.next.partition {
				return fmt.Errorf("shard %d is closing partition %d, which is beyond the id counter", sh.ID, id)
			}
		}
	}
	return nil
}

func (s *state) addTopics() error {
	d := newDraft(s.image)
	for _, t := range s.topics {
		if CheckTopicName(t.Name) != "" || t.ID == (TopicID{}) || d.image.Topic(t.Name) != nil || d.image.TopicByID(t.ID) != nil {
			return fmt.Errorf("topic %q has an invalid name or id, or is duplicated", t.Name)
		}
		if other, ok := d.image.topics.collidesWith(t.Name); ok {
			return fmt.Errorf("topic %q collides with %q", t.Name, other)
		}
		if len(t.Partitions) == 0 || len(t.Partitions) > MaxPartitions || !validOverrides(t.Overrides) {
			return fmt.Errorf("topic %q has no partitions, too many partitions or an invalid configuration", t.Name)
		}
		for at := range t.Partitions {
			p := &t.Partitions[at]
			p.Index = int32(at) //nolint:gosec // at most MaxPartitions
			_, twice := d.image.topics.partitions.get(p.ID, p.ID)
			sh := d.image.Shard(p.Shard)
			if twice || p.ID == 0 || p.ID >= d.image.next.partition || sh == nil || sh.IsClosing(p.ID) {
				return fmt.Errorf("partition %d (%s-%d) in shard %d is duplicated, closing, beyond the id counter or in an unknown shard", p.ID, t.Name, at, p.Shard)
			}
			d.linkPartition(t, *p)
		}
		d.insertTopic(t)
	}
	*s.image = d.image
	return nil
}

func (s *state) checkMoves() error {
	i := s.image
	last := uint64(0)
	for _, m := range i.moves {
		t, p, ok := i.Partition(m.Partition)
		if m.Partition <= last || !ok || t.ID != m.Topic || p.Index != m.Index || p.Shard != m.From {
			return fmt.Errorf("move of partition %d out of order or of another partition", m.Partition)
		}
		_, _, taken := i.Partition(m.NewID)
		if taken || m.NewID >= i.next.partition || i.Shard(m.To) == nil || m.Phase < MovePulling || m.Phase > MoveSealed {
			return fmt.Errorf("move of partition %d to shard %d as %d in phase %d is impossible", m.Partition, m.To, m.NewID, m.Phase)
		}
		last = m.Partition
	}
	return nil
}

func (s *state) checkFeatures() error {
	for at := 1; at < len(s.image.features); at++ {
		if s.image.features[at-1].Name >= s.image.features[at].Name {
			return fmt.Errorf("feature %q out of order", s.image.features[at].Name)
		}
	}
	return nil
}

func (s *state) checkCredentials() error {
	all := s.image.credentials
	for at, c := range all {
		if !c.valid() || at > 0 && all[at-1].compare(CredentialKey{c.User, c.Mechanism}) >= 0 {
			return fmt.Errorf("the credential of user %q is out of order or malformed", c.User)
		}
		c.lineage = s.image.version
	}
	return nil
}

func (s *state) addACLs() error {
	for at, a := range s.acls {
		if !validACL(a) || at > 0 && s.acls[at-1].Compare(a) >= 0 {
			return fmt.Errorf("the ACL of principal %q for resource %q is out of order or malformed", a.Principal, a.Name)
		}
	}
	if len(s.acls) > 0 {
		s.image.acls = authz.NewRules(s.acls)
	}
	return nil
}
