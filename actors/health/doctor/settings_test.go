package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/protocol/adminapi"
)

func TestConflictingSettingsAreFound(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		members []Member
		want    []string // subjects
	}{
		"distinct":          {[]Member{{1, "a", []string{"", "a:1"}, "x", ""}, {2, "b", []string{"", "b:1"}, "x", ""}}, nil},
		"partly named":      {[]Member{{ID: 1, ClusterName: "x"}, {ID: 2}}, nil},
		"twice on one node": {[]Member{{ID: 1, Addrs: []string{"a:1", "a:1"}}}, nil},
		"default names":     {[]Member{{1, "h:1", []string{"h:1"}, "", ""}, {2, "h:1", []string{"h:1"}, "", ""}}, []string{"address h:1"}},
		"second listener":   {[]Member{{1, "a", []string{"a:1", "LB:2"}, "", ""}, {2, "b", []string{"b:1", "lb:2"}, "", ""}}, []string{"address lb:2"}},
		"names":             {[]Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "a"}}, []string{"name a"}},
		"cluster names":     {[]Member{{ID: 1, ClusterName: "x"}, {ID: 2}, {ID: 3, ClusterName: "y"}}, []string{"cluster name"}},
	} {
		var subjects []string
		for _, f := range Conflicts(c.members) {
			subjects = append(subjects, f.Subject)
		}
		require.Equal(t, c.want, subjects, name)
	}
}

// A conflict is reported once for the cluster, a memory budget once per node.
func TestSettingsFindingsAreMerged(t *testing.T) {
	t.Parallel()
	members := []Member{{ID: 1, Name: "a"}, {ID: 2, Name: "a"}}
	var all []*adminapi.Diagnosis
	for _, m := range members {
		var r Record
		f := &Facts{Now: time.Unix(1, 0), Node: m.ID, Members: members, Memory: Memory{Budget: 2 << 30, Limit: 1 << 30}}
		first := r.Examine(f)
		require.Len(t, first, 1, "a conflict must last")
		require.Contains(t, first[0].Problem, "2048 MiB is above the 1024 MiB")
		f.Now = f.Now.Add(conflictFor)
		all = append(all, &adminapi.Diagnosis{Findings: r.Examine(f)})
	}
	var subjects []string
	for _, f := range Merge(all) {
		subjects = append(subjects, f.Subject)
	}
	require.ElementsMatch(t, []string{"name a", "memory of node 1", "memory of node 2"}, subjects)
	require.Empty(t, Memory{Budget: 1 << 30, Limit: 1 << 30}.Exceeded())
	require.Empty(t, Memory{Budget: 1 << 30}.Exceeded(), "the limit is unknown")
}
