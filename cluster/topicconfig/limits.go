package topicconfig

import (
	"fmt"
	"math"
)

// Unmet returns what applies instead of a valid value that asks for more than Chronik gives,
// or "" if the value is met. factor is the topic's replication factor. Such values are accepted,
// because every Kafka broker accepts them and applications fail to start if they are rejected.
func Unmet(name, value string, factor int) string {
	n, _ := parseInt(value, 0, math.MaxInt64) // 0 for other types
	switch name {
	case "max.message.bytes":
		if n > MaxMessageBytesCap {
			return fmt.Sprintf("batches are limited to %d MiB", MaxMessageBytesCap>>20)
		}
	case "min.insync.replicas":
		if majority := factor/2 + 1; n > int64(majority) {
			return fmt.Sprintf("writes wait for a majority only, %d of %d replicas", majority, factor)
		}
	case "unclean.leader.election.enable":
		if on, _ := parseBool(value); on {
			return "a leader always needs a majority"
		}
	}
	return ""
}
