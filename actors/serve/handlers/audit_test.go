package handlers

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
)

// Goal: a new API cannot be forgotten in the audit log. Each one must be declared there, and one
// that needs a permission to change something must have its changes recorded.
func TestEveryAPIDeclaresItsAuditRecords(t *testing.T) {
	t.Parallel()
	changing := []kmsg.ACLOperation{kmsg.ACLOperationCreate, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter, kmsg.ACLOperationAlterConfigs}
	for _, api := range Table() {
		coverage := audit.CoverageOf(api.Key)
		require.NotEqual(t, audit.Undeclared, coverage, "add %v to the table in actors/serve/audit/kafka.go", api.Key)
		for _, need := range api.Needs {
			if slices.Contains(changing, need.Operation) {
				require.NotEqual(t, audit.OnlyDenials, coverage, "%v needs %v, so it changes something", api.Key, need)
			}
		}
	}
}
