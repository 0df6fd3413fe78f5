// Package cli holds what the commands share: connection flags, Kafka and admin API clients,
// value parsing, errors and output.
package cli
