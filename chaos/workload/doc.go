// Package workload has the Kafka client helpers of a chaos run. It creates topics, finds leaders,
// reads logs back and measures how long each partition was unwritable. It uses only the Kafka
// protocol.
package workload
