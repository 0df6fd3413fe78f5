package experiment

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"chronik/chaos/scenario"
)

// nodeID returns the last known node ID of the node with index i.
func (r *runner) nodeID(i int) int32 {
	if r.cluster != nil {
		return r.cluster.LastID(i)
	}
	return r.ids[i]
}

// name returns how messages refer to nodes: by node ID and configured name, as 'chronik cluster
// status' does. Indexes appear only in scenario files and in the JSON report.
func (r *runner) name(nodes ...int) string {
	names := make([]string, len(nodes))
	for n, i := range nodes {
		names[n] = fmt.Sprint(r.nodeID(i))
		if label := r.labels[r.nodeID(i)]; label != "" {
			names[n] += " (" + label + ")"
		}
	}
	if len(nodes) > 1 {
		return "nodes " + strings.Join(names, ", ")
	}
	return "node " + strings.Join(names, ", ")
}

// logIndexes logs which node each index refers to, if the scenario selects nodes by index.
func (r *runner) logIndexes() {
	for _, i := range r.members() {
		if slices.ContainsFunc(r.s.Faults, func(f scenario.Fault) bool { return f.Node == fmt.Sprint(i) }) {
			r.opts.Logf(`"node: %d" in the scenario is %s`, i, r.name(i))
		}
	}
}

// avoidExistingTopics appends a suffix to the scenario's topics if one of them exists in a running
// cluster. The checker needs empty topics, and an existing one may be in use, so it is not touched.
func (r *runner) avoidExistingTopics(ctx context.Context) error {
	cl, err := r.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, beginLimit)
	defer cancel()
	existing, err := kadm.NewClient(cl).ListTopics(ctx)
	if err != nil {
		return fmt.Errorf("list topics: %w", err)
	}
	suffix, names := "", r.target.Names()
	for n := 2; slices.ContainsFunc(names, func(name string) bool { return existing.Has(name + suffix) }); n++ {
		suffix = fmt.Sprintf("-%d", n)
	}
	if suffix != "" {
		r.s = withTopicSuffix(r.s, suffix)
		r.target.Topics = r.s.Topics
		r.opts.Logf("a topic of the scenario already exists; using %s instead", strings.Join(r.target.Names(), ", "))
	}
	return nil
}

// withTopicSuffix returns a copy of s whose topics, and the partition targets that match them, have
// a suffix.
func withTopicSuffix(s *scenario.Scenario, suffix string) *scenario.Scenario {
	out := *s
	out.Topics, out.Faults = make(map[string]int32), slices.Clone(s.Faults)
	for name, partitions := range s.Topics {
		out.Topics[name+suffix] = partitions
		for i := range s.Faults {
			parts := strings.Split(s.Faults[i].Target, "/")
			if len(parts) < 2 || parts[0] != "partition" || parts[1] == "*" {
				continue
			}
			if matches, _ := path.Match(parts[1], name); matches { // the node rejects an invalid pattern
				parts[1] += suffix
				out.Faults[i].Target = strings.Join(parts, "/")
			}
		}
	}
	return &out
}
