// Package storage_test tests how in-process nodes handle their disks: power loss, I/O errors,
// corruption, full disks, retention and compaction.
package storage_test

import (
	"testing"

	"chronik/actors/broker/brokertest"
)

func TestMain(m *testing.M) { brokertest.Main(m) }
