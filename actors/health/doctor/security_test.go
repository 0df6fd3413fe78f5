package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/protocol/adminapi"
)

func TestNodesThatDisagreeOnSecurity(t *testing.T) {
	t.Parallel()
	open, secured := ProtectionOf(nil), ProtectionOf(map[Safeguard]bool{ClientAuthentication: true})
	require.Empty(t, disagreements([]Member{{ID: 1, Protection: open}, {ID: 2, Protection: open}}))
	require.Empty(t, disagreements([]Member{{ID: 1, Protection: secured}, {ID: 2}, {ID: 3, Protection: secured + "1"}}), "older and newer nodes")
	found := disagreements([]Member{{ID: 1, Protection: secured}, {ID: 2, Protection: open}, {ID: 3, Protection: secured}})
	require.Len(t, found, 1)
	require.Equal(t, "the nodes disagree on authentication on all Kafka listeners: it is enabled on nodes 1, 3 and disabled on node 2", found[0].Problem)
}

func TestWeaknessOfSeveralNodesIsOneFinding(t *testing.T) {
	t.Parallel()
	var all []*adminapi.Diagnosis
	for node := range int32(2) {
		found := new(Record).Examine(&Facts{Now: noon, Weaknesses: []Weakness{{Subject: "gossip"}}})
		require.Len(t, found, 1)
		found[0].Nodes = []int32{node}
		all = append(all, &adminapi.Diagnosis{Findings: found})
	}
	merged := Merge(all)
	require.Len(t, merged, 1)
	require.Equal(t, adminapi.KindInsecure, merged[0].Kind)
	require.Equal(t, []int32{0, 1}, merged[0].Nodes)
}

func TestEachCertificateProblemIsReported(t *testing.T) {
	t.Parallel()
	subjects := func(c Certificate) (out []string) {
		c.To = "x"
		for _, s := range judgeCertificates(&Facts{Now: noon, Certificates: []Certificate{c}}) {
			out = append(out, s.Subject)
		}
		return out
	}
	late, soon := Expiry{At: noon.Add(ExpiryWarning)}, Expiry{At: noon.Add(time.Hour)}
	require.Empty(t, subjects(Certificate{Expires: late.At, Intermediate: late, CA: late, CRL: soon}))
	require.Equal(t, []string{"certificate for x", "validity of the certificate for x", "TLS files for x", "intermediate for x", "CA for x", "CRL for x"},
		subjects(Certificate{Expires: soon.At, Flaw: "lacks", Problem: "half", Intermediate: soon, CA: soon, CRL: Expiry{At: noon}}))
}
