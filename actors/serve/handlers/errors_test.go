package handlers

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/actors/control/metadata"
	"chronik/actors/shards/commit"
	"chronik/actors/shards/partition"
	"chronik/wal/partlog"
)

// Goal: each error that can end a request has the code that makes clients do what is right.
// One that is added needs a row here: by itself it would be UNKNOWN_SERVER_ERROR, which many
// take for the end. Method: all errors that those packages export that do the work.
func TestEveryErrorHasItsCode(t *testing.T) {
	rows := map[string]struct {
		err  error
		code *kerr.Error
	}{
		"commit.ErrNotLeader":         {commit.ErrNotLeader, kerr.NotLeaderForPartition},
		"commit.ErrUnknownOutcome":    {commit.ErrUnknownOutcome, kerr.RequestTimedOut},
		"commit.ErrTimedOut":          {commit.ErrTimedOut, kerr.RequestTimedOut},
		"commit.ErrClosing":           {commit.ErrClosing, kerr.NotLeaderForPartition},
		"commit.ErrStorageFull":       {commit.ErrStorageFull, kerr.KafkaStorageError},
		"commit.ErrTooLarge":          {commit.ErrTooLarge, kerr.MessageTooLarge},
		"metadata.ErrNotReady":        {metadata.ErrNotReady, kerr.RequestTimedOut},
		"metadata.ErrUnknownOutcome":  {metadata.ErrUnknownOutcome, kerr.RequestTimedOut},
		"metadata.ErrClosing":         {metadata.ErrClosing, kerr.NotLeaderForPartition},
		"partition.ErrDamaged":        {partition.ErrDamaged, kerr.KafkaStorageError},
		"partlog.ErrDropped":          {partlog.ErrDropped, kerr.NotLeaderForPartition},
		"partlog.ErrClosed":           {partlog.ErrClosed, kerr.NotLeaderForPartition},
		"partlog.ErrOffsetOutOfRange": {partlog.ErrOffsetOutOfRange, kerr.OffsetOutOfRange},

		// What writes to a log meets these, and no request.
		"partlog.ErrExists": {}, "partlog.ErrNotContiguous": {}, "partlog.ErrEpochOrder": {}, "partlog.ErrMalformed": {}, "partlog.ErrSync": {},
		"partlog.ErrFlushState": {}, "partlog.ErrIncomplete": {}, "partlog.ErrNotCheckpointed": {}, "partlog.ErrChanged": {}, "partlog.ErrUnfit": {},
		"partlog.ErrCompacted": {}, "partlog.ErrOpenTransaction": {}, "partlog.ErrFutureTimestamp": {},
	}
	for _, dir := range []string{"../../shards/commit", "../../control/metadata", "../../shards/partition", "../../../wal/partlog"} {
		for _, name := range exportedErrors(t, dir) {
			require.Contains(t, rows, name, "a client may meet it")
		}
	}
	for name, row := range rows {
		if row.err != nil {
			require.Equal(t, row.code, codeOf(fmt.Errorf("while reading: %w", row.err)), name)
		}
	}
	for _, err := range []error{context.DeadlineExceeded, context.Canceled} {
		require.Equal(t, kerr.RequestTimedOut, codeOf(err))
	}
	require.Equal(t, kerr.KafkaStorageError, codeOf(&partlog.CorruptionError{}))
	require.Equal(t, kerr.UnknownServerError, codeOf(errors.New("not known")))
	require.Nil(t, codeOf(nil))
}

// exportedErrors returns the names of a package's variables that begin with Err, with the
// package's.
func exportedErrors(t *testing.T, dir string) (names []string) {
	t.Helper()
	packages, err := parser.ParseDir(token.NewFileSet(), dir, nil, 0) //nolint:staticcheck // files for other systems count, too
	require.NoError(t, err)
	for _, p := range packages {
		for _, file := range p.Files {
			for _, d := range file.Decls {
				g, ok := d.(*ast.GenDecl)
				if !ok || g.Tok != token.VAR {
					continue
				}
				for _, s := range g.Specs {
					for _, n := range s.(*ast.ValueSpec).Names {
						if n.IsExported() && len(n.Name) > 3 && n.Name[:3] == "Err" {
							names = append(names, p.Name+"."+n.Name)
						}
					}
				}
			}
		}
	}
	require.NotEmpty(t, names)
	return names
}
