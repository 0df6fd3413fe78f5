package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: the admin API accepts the short names of a Kubernetes pod and its service, but never a name
// that somebody could register in public DNS.
func TestKubernetesShortNames(t *testing.T) {
	t.Parallel()
	all := []string{"chronik-0.nodes", "chronik-0.nodes.kafka", "nodes.kafka", "chronik.kafka"}
	for host, want := range map[string][]string{
		"chronik-0.nodes.kafka.svc":                all,
		"Chronik-0.nodes.kafka.svc.cluster.local.": all,
		"chronik-0.nodes.dev.svc":                  {"chronik-0.nodes"},
		"chronik-0.app.io.svc":                     nil,
		"broker1.kafka.example.com":                nil,
		"10.0.0.1":                                 nil,
	} {
		require.ElementsMatch(t, want, kubernetesShortNames(host), host)
	}
}
