package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"chronik/cluster/metafsm"
	"chronik/cluster/topicconfig"
	"chronik/protocol/adminapi"
)

// Unworkable returns a finding for each kind of stored configuration that cannot work in the
// cluster. It reads every topic, so callers keep the result while the image is the same.
func Unworkable(image *metafsm.Image) (out []adminapi.Finding) {
	add := func(subject, problem, advice string) {
		out = append(out, adminapi.Finding{Kind: adminapi.KindMisconfigured, Subject: subject, Problem: problem, Advice: advice})
	}
	nodes, factor := len(image.Brokers()), image.Defaults().Factor.Or(-1)
	if _, _, reason := metafsm.ResolveFactor(factor, nodes); reason != "" {
		add(topicconfig.DefaultFactor,
			fmt.Sprintf("topics cannot be created without a replication factor: %s=%d is not possible with a node count of %d", topicconfig.DefaultFactor, factor, nodes),
			"add nodes, or run 'chronik config delete "+topicconfig.DefaultFactor+"'")
	}
	var unmet, lagging someTopics
	for t := range image.Topics() {
		if v, ok := t.Override("min.insync.replicas"); ok {
			if n, _ := strconv.Atoi(strings.TrimSpace(v)); n > nodes {
				unmet.add(t.Name)
			}
		}
		if c := t.Config; c.Compacts() && c.MinCompactionLagMs > c.MaxCompactionLagMs {
			lagging.add(t.Name)
		}
	}
	if unmet.count > 0 {
		add("min.insync.replicas",
			fmt.Sprintf("min.insync.replicas of %s is above the node count of %d: writes are acknowledged with fewer copies than that", unmet, nodes),
			"add nodes, or run 'chronik topic alter "+unmet.first+" --unset min.insync.replicas'")
	}
	if lagging.count > 0 {
		add("max.compaction.lag.ms",
			fmt.Sprintf("min.compaction.lag.ms of %s is above max.compaction.lag.ms, one of them inherited: records are compacted later than the maximum", lagging),
			"see 'chronik topic describe "+lagging.first+"', and change the topic's value or the cluster's default")
	}
	return out
}

// someTopics counts topics and keeps the first in alphabetical order.
type someTopics struct {
	first string
	count int
}

func (s *someTopics) add(name string) {
	if s.count++; s.count == 1 || name < s.first {
		s.first = name
	}
}

func (s someTopics) String() string {
	if s.count > 1 {
		return fmt.Sprintf("topic %s and %d more", s.first, s.count-1)
	}
	return "topic " + s.first
}
