package broker

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Goal: no field of the configuration is without effect. Method: the package's own source,
// apart from where defaults are set and checked, reads each of them.
func TestEachFieldOfTheConfigIsUsed(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	used := map[string]bool{
		"AdvertiseKafkaAddr": true, // becomes a part of Listeners
		"AuditLog":           true, // read through Config.auditOptions
		"TLSMinVersion":      true, // read through Config.tlsMinVersion
	}
	for _, name := range files {
		if name == "config.go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			field, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			switch of := field.X.(type) { // b.cfg.Field, cfg.Field
			case *ast.SelectorExpr:
				used[field.Sel.Name] = used[field.Sel.Name] || of.Sel.Name == "cfg"
			case *ast.Ident:
				used[field.Sel.Name] = used[field.Sel.Name] || of.Name == "cfg"
			}
			return true
		})
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if !used[field.Name] {
			t.Errorf("Config.%s has no effect", field.Name)
		}
	}
}
