package node

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: a node does nothing that its simulation would not see. The linter forbids clocks and chance;
// this is what it cannot name. Method: the source of all parts.
func TestNodeUsesOnlyItsPorts(t *testing.T) {
	t.Parallel()
	byPorts := []string{"context.WithTimeout", "context.WithDeadline", "net.Listen", "net.Dial", "wal.Open", "raft.Open", "link.Start", "gossip.Open", "vfs.OS"}
	files, err := filepath.Glob("*/*.go")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	own, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, name := range append(files, own...) {
		if strings.HasSuffix(name, "_test.go") || name == filepath.Join("datadir", "inspect.go") { // for nodes that do not run
			continue
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s: a goroutine is Work.Go", set.Position(n.Pos()))
			case *ast.UnaryExpr:
				if n.Op == token.ARROW {
					t.Errorf("%s: to wait is Work.Await", set.Position(n.Pos()))
				}
			case *ast.SelectorExpr:
				if slices.Contains(byPorts, types.ExprString(n)) {
					t.Errorf("%s: %s comes by a port", set.Position(n.Pos()), types.ExprString(n))
				}
			}
			return true
		})
	}
}
