package placement

import (
	"cmp"
	"slices"

	"chronik/cluster/metafsm"
)

// A rack is a set of nodes that can fail together. A node without a rack fails alone.

// SafeRacks is the least number of racks in which a quorum can survive the loss of any one.
const SafeRacks = 3

// Racks returns the number of racks that the registered brokers name.
func Racks(i *metafsm.Image) int {
	var names []string
	for _, b := range i.Brokers() {
		if b.Rack != "" && !slices.Contains(names, b.Rack) {
			names = append(names, b.Rack)
		}
	}
	return len(names)
}

func rackOf(i *metafsm.Image, node int32) string {
	if b := i.Broker(node); b != nil {
		return b.Rack
	}
	return ""
}

// rackMates returns how many of the nodes, live or not, are in the rack of a node.
func rackMates(i *metafsm.Image, node int32, nodes []int32) (n int) {
	rack := rackOf(i, node)
	if rack == "" {
		return 0
	}
	for _, id := range nodes {
		if rackOf(i, id) == rack {
			n++
		}
	}
	return n
}

// nodesIn returns the nodes of a shard's members that have one of the roles.
func nodesIn(s *metafsm.Shard, roles ...metafsm.Role) (ids []int32) {
	for _, r := range s.Replicas {
		if slices.Contains(roles, r.Role) {
			ids = append(ids, r.NodeID)
		}
	}
	return ids
}

// VotersInRack returns how many voters that stay in a shard are in the rack of a node.
func VotersInRack(i *metafsm.Image, s *metafsm.Shard, node int32) int {
	return rackMates(i, node, nodesIn(s, metafsm.Voter))
}

// criticalRacks returns the racks without which the voters have no quorum.
func criticalRacks(i *metafsm.Image, voters []int32) (racks []string) {
	for _, n := range voters {
		if rack := rackOf(i, n); 2*rackMates(i, n, voters) >= len(voters) && !slices.Contains(racks, rack) {
			racks = append(racks, rack)
		}
	}
	return racks
}

// isExposed reports whether there are several voters, and they lose their quorum with one rack.
func isExposed(i *metafsm.Image, voters []int32) bool {
	return len(voters) > 1 && len(criticalRacks(i, voters)) > 0
}

// RackRisk lists shards that lose their quorum with a rack.
type RackRisk struct {
	Rack   string
	Shards []uint64
	// Unreplicated is set if they have replication factor 1, which no placement can protect.
	Unreplicated bool
}

// RackRisks returns the shards that depend on one rack, by rack. It returns none for a cluster
// with fewer than two racks.
func RackRisks(i *metafsm.Image) (out []RackRisk) {
	if Racks(i) < 2 {
		return nil
	}
	var replicated, single []RackRisk
	for _, s := range i.Shards() {
		list := &replicated
		if s.Kind != metafsm.Meta && s.Factor == 1 {
			list = &single
		}
		if s.Kind != metafsm.Meta && s.Factor != 0 && isUnused(i, s) {
			continue // it is about to be retired
		}
		for _, rack := range criticalRacks(i, nodesIn(s, metafsm.Voter, metafsm.Leaving)) {
			at, known := slices.BinarySearchFunc(*list, rack, func(r RackRisk, rack string) int { return cmp.Compare(r.Rack, rack) })
			if !known {
				*list = slices.Insert(*list, at, RackRisk{Rack: rack, Unreplicated: list == &single})
			}
			(*list)[at].Shards = append((*list)[at].Shards, s.ID)
		}
	}
	return append(replicated, single...)
}

// rackSafeVoters returns the largest odd number up to most that the racks can hold so that a
// quorum survives the loss of any one. With too few racks for that, it returns most. Every rack
// counts as having at least one node, so that an outage does not move votes to the others for good.
func rackSafeVoters(i *metafsm.Image, most int) int {
	if Racks(i) < SafeRacks {
		return most
	}
	for most > SafeRacks && rackRoom(i, most, 1) < most {
		most -= 2
	}
	return most
}

// rackRoom returns how many voters the live, uncordoned nodes can take if no rack is to have
// half of a total. Every rack counts as having at least floor such nodes.
func rackRoom(i *metafsm.Image, total, floor int) (room int) {
	sizes := make(map[string]int)
	for _, b := range i.Brokers() {
		usable := 0
		if !b.Fenced && !b.Cordoned {
			usable = 1
		}
		if b.Rack == "" {
			room += usable
		} else {
			sizes[b.Rack] += usable
		}
	}
	for _, size := range sizes { // a sum: the order does not matter
		room += min(max(size, floor), (total-1)/2)
	}
	return room
}

// CrowdedVoters returns the nodes of which one has to give up its vote in the metadata shard for
// that shard to survive the loss of a rack. It returns none if the shard does already, or if the
// live, uncordoned nodes do not allow it. Package actors/control/membership promotes the successor,
// if one is needed, from the rack with the fewest voters.
func CrowdedVoters(i *metafsm.Image, s *metafsm.Shard, p Params) []int32 {
	wanted, voters := WantedVoters(i, s, p), nodesIn(s, metafsm.Voter)
	if Racks(i) < SafeRacks || wanted < SafeRacks || rackRoom(i, wanted, 0) < wanted {
		return nil
	}
	critical := criticalRacks(i, voters)
	return slices.DeleteFunc(voters, func(n int32) bool { return !slices.Contains(critical, rackOf(i, n)) })
}
