package metafsm

import "fmt"

// MaxTargetFactor is the replication factor that internal topics and topics
// created with factor -1 get once there are enough nodes (R19).
const MaxTargetFactor = 3

// TargetFactor returns the factor of such topics for a number of registered brokers: min(3, nodes),
// at least 1. Fenced brokers count, here and below: a temporarily unreachable node must not lower
// the replication factor, and partitions created in the meantime go to shards that have a replica
// on it.
func TargetFactor(nodes int) int16 {
	return int16(max(1, min(MaxTargetFactor, nodes))) //nolint:gosec // between 1 and 3
}

// ResolveFactor returns the effective replication factor for a requested one (R19), and whether it
// follows the number of nodes, as -1 does. Factor 2 tolerates no failure under majority quorums and
// becomes 3 if there are three nodes. reason is the message for INVALID_REPLICATION_FACTOR, or
// empty if the factor is valid.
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

// CheckFactor returns why a resolved factor is invalid for this number of nodes, or "" if it is
// valid.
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
