package doctor

import (
	"fmt"
	"slices"

	"chronik/protocol/adminapi"
)

// Weakness is a security problem of a node or of its cluster. It is reported immediately, as a
// finding of kind [adminapi.KindInsecure].
type Weakness struct {
	// Subject identifies the weakness. Findings of several nodes with the same subject are merged,
	// so Problem and Advice must be true for each of those nodes.
	Subject string
	Problem string
	Advice  string
}

func judgeSecurity(f *Facts) (out []symptom) {
	for _, w := range f.Weaknesses {
		out = append(out, symptom{Finding: adminapi.Finding{Kind: adminapi.KindInsecure, Subject: w.Subject, Problem: w.Problem, Advice: w.Advice}})
	}
	for _, finding := range disagreements(f.Members) {
		out = append(out, symptom{Finding: finding, lasts: conflictFor})
	}
	return out
}

// Safeguard is a security setting that all nodes of a cluster should share.
type Safeguard int

// The safeguards. Their values are positions in a [Protection], so new ones go at the end.
const (
	ClientAuthentication Safeguard = iota
	ClientTLS
	AdminAuthentication
	PeerTLS
	Revocation
)

var safeguardNames = [...]string{
	ClientAuthentication: "authentication on all Kafka listeners",
	ClientTLS:            "TLS on all Kafka listeners",
	AdminAuthentication:  "authentication on the admin API",
	PeerTLS:              "TLS between nodes",
	Revocation:           "a CRL for client certificates",
}

// Protection is what a node gossips about its safeguards: '1' or '0' for each. An older node sends
// fewer or none, and is not compared on the rest.
type Protection string

// ProtectionOf encodes the safeguards that are on.
func ProtectionOf(on map[Safeguard]bool) Protection {
	p := slices.Repeat([]byte{'0'}, len(safeguardNames))
	for s := range p {
		if on[Safeguard(s)] {
			p[s] = '1'
		}
	}
	return Protection(p)
}

// disagreements returns a finding for each safeguard that only some members have.
func disagreements(members []Member) (out []adminapi.Finding) {
	names := memberNames(members)
	for s, name := range safeguardNames {
		var with, without []int32
		for _, m := range members {
			switch {
			case s >= len(m.Protection):
			case m.Protection[s] == '1':
				with = append(with, m.ID)
			default:
				without = append(without, m.ID)
			}
		}
		if len(with) > 0 && len(without) > 0 {
			out = append(out, adminapi.Finding{
				Kind: adminapi.KindInsecure, Subject: name,
				Problem: fmt.Sprintf("the nodes disagree on %s: it is enabled on %s and disabled on %s", name, names.Nodes(with...), names.Nodes(without...)),
				Advice:  "restart " + names.Nodes(without...) + " with the security settings of the others: the cluster is only as secure as its least secure node",
			})
		}
	}
	return out
}
