package doctor

import (
	"fmt"
	"strings"

	"chronik/cluster/metafsm"
	"chronik/cluster/placement"
	"chronik/protocol/adminapi"
)

// Racks describes how the shards depend on racks.
type Racks struct {
	Count int // racks in the cluster
	Risks []placement.RackRisk
}

// RacksOf returns the rack facts of a metadata image.
func RacksOf(image *metafsm.Image) Racks {
	return Racks{Count: placement.Racks(image), Risks: placement.RackRisks(image)}
}

// judgeRacks reports the shards that would lose their quorum if one rack failed, with one finding
// per rack.
func judgeRacks(r Racks) (out []symptom) {
	for _, risk := range r.Risks {
		f := adminapi.Finding{
			Kind: adminapi.KindRackQuorum, Subject: "rack " + risk.Rack, Shards: risk.Shards,
			Problem: fmt.Sprintf("%s would lose quorum if rack %s failed", shardsText(risk.Shards), risk.Rack),
			Advice: "run 'chronik cluster rebalance'; if the finding remains, the other racks have too few usable nodes " +
				"for the replication factor: start, undrain or add nodes there, and rebalance again",
		}
		switch {
		case risk.Unreplicated:
			f.Subject += ", replication factor 1"
			f.Problem = fmt.Sprintf("%s with replication factor 1 would be offline if rack %s failed", shardsText(risk.Shards), risk.Rack)
			f.Advice = "if their topics must stay available, reassign the partitions to three replicas in different racks"
		case r.Count < placement.SafeRacks:
			f.Advice = "with two racks, one always has at least half of a shard's voters: add a node in a third rack and run " +
				"'chronik cluster rebalance'; until then a rebalance keeps a replica in each rack, from which 'chronik doctor recover-shard' can recover"
		}
		out = append(out, symptom{Finding: f, lasts: racksFor})
	}
	return out
}

// rackProblems returns the findings about racks as lines of a cluster's status.
func rackProblems(image *metafsm.Image) (out []string) {
	for _, s := range judgeRacks(RacksOf(image)) {
		out = append(out, s.Problem+": "+s.Advice)
	}
	return out
}

// metaShard is the id of the metadata shard.
const metaShard = 1

// shardsText names a few shards, and counts the rest.
func shardsText(ids []uint64) string {
	const named = 10
	var names []string
	for _, id := range ids[:min(len(ids), named)] {
		name := fmt.Sprint(id)
		if id == metaShard {
			name += " (metadata)"
		}
		names = append(names, name)
	}
	switch {
	case len(ids) == 1:
		return "shard " + names[0]
	case len(ids) > named:
		return fmt.Sprintf("shards %s and %d more", strings.Join(names, ", "), len(ids)-named)
	}
	return "shards " + strings.Join(names, ", ")
}
