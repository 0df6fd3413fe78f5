package doctor

import (
	"cmp"
	"slices"
	"time"

	"chronik/protocol/adminapi"
)

// Record tracks since when each of a node's symptoms has been present. The zero value is ready to
// use.
type Record struct {
	since map[symptomID]time.Time
}

type symptomID struct{ kind, subject, state string }

// Examine returns a finding for each symptom that has lasted long enough, causes first. Call it
// about once per second.
func (r *Record) Examine(f *Facts) []adminapi.Finding {
	seen := make(map[symptomID]time.Time)
	found := []adminapi.Finding{}
	for _, s := range judge(f) {
		id := symptomID{s.Kind, s.Subject, s.state}
		first, before := r.since[id]
		if !before {
			first = f.Now
		}
		seen[id] = first
		if f.Now.Sub(first) < s.lasts {
			continue
		}
		if s.Since.IsZero() {
			s.Since = first
		}
		found = append(found, s.Finding)
	}
	r.since = seen
	found = fold(found, f.Names)
	sortFindings(found)
	return found
}

// order lists the kinds of findings, causes before their effects.
var order = []string{
	adminapi.KindSilentNode, adminapi.KindMisconfigured, adminapi.KindCutLink, adminapi.KindFullDisk, adminapi.KindSlowDisk, adminapi.KindStuckActor, adminapi.KindDamaged, adminapi.KindWrongClock, adminapi.KindLeaderless,
	adminapi.KindLostAppend, adminapi.KindLostRequest, adminapi.KindCreditLeak, adminapi.KindUnderReplicated, adminapi.KindRackQuorum, adminapi.KindHotMailbox, adminapi.KindHangingTxn, adminapi.KindStuckCompaction, adminapi.KindThrottled, adminapi.KindStalledGroup, adminapi.KindCertificate,
	adminapi.KindInsecure,
}

// Kinds returns the kinds of findings that a node can report itself, causes first.
func Kinds() []string { return order[1:] } // a silent node is reported by others

func sortFindings(f []adminapi.Finding) {
	slices.SortStableFunc(f, func(a, b adminapi.Finding) int {
		return cmp.Or(
			cmp.Compare(slices.Index(order, a.Kind), slices.Index(order, b.Kind)),
			a.Since.Compare(b.Since), cmp.Compare(a.Subject, b.Subject),
		)
	})
}

// clusterWide are the kinds of findings that several nodes report about the same subject.
var clusterWide = []string{adminapi.KindMisconfigured, adminapi.KindLeaderless, adminapi.KindCutLink, adminapi.KindRackQuorum, adminapi.KindInsecure}

// Merge combines the findings of several nodes, causes first. A problem that several nodes report,
// such as a leaderless shard, a cut link or an unreachable node, becomes one finding.
func Merge(all []*adminapi.Diagnosis) []adminapi.Finding {
	out := []adminapi.Finding{}
	for _, d := range all {
		for _, f := range d.Findings {
			i := slices.IndexFunc(out, func(o adminapi.Finding) bool {
				return slices.Contains(clusterWide, f.Kind) && o.Kind == f.Kind && o.Subject == f.Subject
			})
			if i < 0 {
				out = append(out, f)
				continue
			}
			absorb(&out[i], &f)
		}
	}
	out = fold(out, NamesIn(all))
	sortFindings(out)
	return out
}
