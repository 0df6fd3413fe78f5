package handlers

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/protocol"
)

// Goal: a new API cannot be forgotten in the audit log. Each one must be declared in its row, and one
// that needs a permission to change something must have its changes recorded.
func TestEveryAPIDeclaresItsAuditRecords(t *testing.T) {
	t.Parallel()
	changing := []kmsg.ACLOperation{kmsg.ACLOperationCreate, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter, kmsg.ACLOperationAlterConfigs}
	for _, api := range Table() {
		coverage := api.audit.Coverage
		require.NotEqual(t, audit.Undeclared, coverage, "%v has no audit policy", api.Key)
		for _, need := range api.Needs {
			if slices.Contains(changing, need.Operation) {
				require.NotEqual(t, audit.OnlyDenials, coverage, "%v needs %v, so it changes something", api.Key, need)
			}
		}
	}
}

// Goal: each API that is declared to have records describes the items of its own request type.
func TestRecordedAPIsAreDescribed(t *testing.T) {
	t.Parallel()
	for _, api := range Table() {
		c := api.audit.Coverage
		require.Equal(t, c == audit.AllChanges || c == audit.SomeRequests, api.audit.Describe != nil, "%v", api.Key)
		if req := filledRequest(api.Key, api.Max, secretID); api.audit.Describe != nil {
			require.NotPanics(t, func() { api.audit.Describe(new(audit.Details), req, req.ResponseKind()) }, "%v", api.Key)
		}
	}
}

// Goal: aborts by operators are changes, those by producers are routine, and commits are not recorded.
func TestAbortedTransactions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		req  kmsg.Request
		resp kmsg.Response
		want string
	}{
		{&kmsg.EndTxnRequest{TransactionalID: "x", Commit: true}, &kmsg.EndTxnResponse{}, "[] true"},
		{&kmsg.EndTxnRequest{TransactionalID: "x"}, &kmsg.EndTxnResponse{}, "[{abort transaction of x 0}] true"},
		{&kmsg.InitProducerIDRequest{}, &kmsg.InitProducerIDResponse{}, "[] false"},
		{&kmsg.InitProducerIDRequest{TransactionalID: new("x")}, &kmsg.InitProducerIDResponse{}, "[{fence producers of x 0}] true"},
		{&kmsg.InitProducerIDRequest{TransactionalID: new("x")}, &kmsg.InitProducerIDResponse{ErrorCode: 51}, "[{abort transaction of x 51}] false"},
	} {
		var d audit.Details
		rows[c.req.Key()].audit.Describe(&d, c.req, c.resp)
		require.Equal(t, c.want, fmt.Sprint(d.Items, d.Routine))
	}
}

// Goal: commits of group members are recognized in all versions.
func TestMemberCommits(t *testing.T) {
	t.Parallel()
	req := kmsg.NewPtrOffsetCommitRequest()
	for req.Version = 2; req.Version <= req.MaxVersion(); req.Version++ {
		for _, req.Generation = range []int32{-1, 0, 300} {
			for _, req.Group = range []string{"", "g", string(make([]byte, 300))} {
				require.Equal(t, req.Generation >= 0, isMemberCommit(req.Version, req.AppendTo(nil)))
			}
		}
	}
}

func FuzzMemberCommit(f *testing.F) {
	f.Add(int16(8), []byte{2, 'g', 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if !isMemberCommit(version, body) || version < 2 || version > kmsg.NewPtrOffsetCommitRequest().MaxVersion() {
			return
		}
		if req, err := protocol.DecodeRequest(protocol.OffsetCommit, version, body); err == nil {
			require.GreaterOrEqual(t, req.(*kmsg.OffsetCommitRequest).Generation, int32(0))
		}
	})
}
