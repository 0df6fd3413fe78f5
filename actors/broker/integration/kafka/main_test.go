// Package kafka_test tests the Kafka APIs on in-process nodes: produce, fetch, topics, groups,
// transactions and malformed requests.
package kafka_test

import (
	"testing"

	"chronik/actors/broker/brokertest"
)

func TestMain(m *testing.M) { brokertest.Main(m) }
