// Package security_test tests authentication, authorization, the audit log and TLS between
// in-process nodes.
package security_test

import (
	"testing"

	"chronik/actors/broker/brokertest"
)

func TestMain(m *testing.M) { brokertest.Main(m) }
