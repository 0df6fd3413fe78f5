package topicconfig

import (
	"errors"
	"strconv"
	"strings"
)

// The configurations of topics that list replicas which move at a limited rate
// (KIP-73), and those of brokers with the rates, in bytes per second.
const (
	LeaderThrottled   = "leader.replication.throttled.replicas"
	FollowerThrottled = "follower.replication.throttled.replicas"
	LeaderRate        = "leader.replication.throttled.rate"
	FollowerRate      = "follower.replication.throttled.rate"
)

const allReplicas = "*"

// Throttles reports whether a list of throttled replicas names a partition's replica on
// a broker.
func Throttles(list string, partition, broker int32) bool {
	for _, s := range splitList(list) {
		if p, b, ok := replicaOf(s); s == allReplicas || ok && p == partition && b == broker {
			return true
		}
	}
	return false
}

// throttled checks a list of throttled replicas.
func throttled(_ *Config, value string) error {
	list := splitList(value)
	for _, s := range list {
		if _, _, ok := replicaOf(s); !ok && s != "" && (s != allReplicas || len(list) > 1) {
			return errors.New("the value must be * or a list of PARTITION:BROKER pairs")
		}
	}
	return nil
}

func replicaOf(s string) (partition, broker int32, ok bool) {
	p, b, ok := strings.Cut(s, ":")
	pn, err1 := strconv.ParseUint(p, 10, 31)
	bn, err2 := strconv.ParseUint(b, 10, 31)
	return int32(pn), int32(bn), ok && err1 == nil && err2 == nil //nolint:gosec // at most 31 bits
}
