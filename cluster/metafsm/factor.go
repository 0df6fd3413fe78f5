package metafsm

import "fmt"

// MaxTargetFactor is the replication factor that internal topics and topics
// created with factor -1 get once there are enough nodes (R19).
const MaxTargetFactor = 3

// TargetFactor returns the factor that such topics have with this number of
// registered brokers: min(3, nodes), at least 1. Here and below fenced brokers
// count: a node that is away for a while must not lower what is promised, and
// partitions created meanwhile go to shards that have a replica on it.
func TargetFactor(nodes int) int16 {
	return int16(max(1, min(MaxTargetFactor, nodes))) //nolint:gosec // between 1 and 3
}

// ResolveFactor turns the factor of a request into the one that is served (R19)
// and says if it follows the number of nodes. -1 does. 2 tolerates no failure
// under majority rule and is served as 3 where there are three nodes. The
// reason is a sentence for INVALID_REPLICATION_FACTOR, empty if the factor can
// be served.
func ResolveFactor(requested int16, nodes int) (factor int16, follows bool, reason string) {
	switch {
	case requested == -1:
		return TargetFactor(nodes), true, ""
	case requested == 2 && nodes >= 3:
		return 3, false, ""
	}
	if reason := CheckFactor(requested, nodes); reason != "" {
		return 0, false, reason
	}
	return requested, false, ""
}

// CheckFactor returns the reason why a resolved factor cannot be served by this
// number of nodes, empty if it can.
func CheckFactor(factor int16, nodes int) string {
	switch {
	case factor < 1:
		return fmt.Sprintf("Replication factor %d must be at least 1, or -1 to follow the number of nodes.", factor)
	case int(factor) > nodes:
		return fmt.Sprintf("Replication factor %d is larger than the number of brokers, which is %d.", factor, nodes)
	case factor == 2:
		return "Replication factor 2 is not supported: every write needs a majority, which is both replicas, so it would tolerate no failure and cost more than factor 1. Use 1, or 3 with three brokers."
	default:
		return ""
	}
}
