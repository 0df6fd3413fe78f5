package monitoring_test

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/internal/golden"
)

// metric is a metric as the source declares it.
type metric struct {
	name, kind, help string
	labels           []string
}

// declaredMetrics returns the metrics of all source files. It reads the source instead of scraping
// a node, because many metrics exist only with traffic, TLS, fault injection or peers.
func declaredMetrics(t *testing.T) (out []metric) {
	t.Helper()
	err := filepath.WalkDir(golden.Root(t), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if bytes.Contains(source, []byte(`"github.com/prometheus/client_golang/prometheus`)) {
			found, unresolved := metricsOf(t, path, source)
			require.Empty(t, unresolved, "the reference cannot read these metrics: write name, help and labels as literals")
			out = append(out, found...)
		}
		return err
	})
	require.NoError(t, err)
	return out
}

var constructor = regexp.MustCompile(`\.New(Counter|Gauge|Histogram|Summary|Untyped|Desc)(Vec|Func)?$`)

// metricsOf returns the metrics that a file declares, and the positions of the declarations that it
// cannot evaluate. A declaration is a constructor call: on its own, in a helper function, or in a
// loop over a table.
func metricsOf(t *testing.T, path string, source []byte) (out []metric, unresolved []string) {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		m := constructor.FindStringSubmatch(types.ExprString(call.Fun))
		if m == nil {
			return true
		}
		for _, uses := range bindings(file, call, stack) {
			var found []metric
			for _, b := range uses {
				if one, ok := b.metric(file, call, m[1], m[2]); ok {
					found = append(found, one)
				}
			}
			if len(found) > 0 && len(found) == len(uses) {
				out = append(out, found...)
				return true
			}
		}
		unresolved = append(unresolved, positions.Position(call.Pos()).String())
		return true
	})
	return out, unresolved
}

// binding gives values to the variables of a declaration, for one use of it.
type binding struct {
	use    ast.Node
	values map[string]ast.Expr
}

// bindings returns the ways in which a declaration may be used, innermost first: once, for each row
// of a table, or for each call of the function that contains it.
func bindings(file *ast.File, call *ast.CallExpr, stack []ast.Node) [][]binding {
	out := [][]binding{{{use: call}}}
	for i, n := range slices.Backward(stack) {
		switch n := n.(type) {
		case *ast.RangeStmt:
			for _, table := range nodes[*ast.CompositeLit](file) {
				out = append(out, rows(file, table, n.Value))
			}
		case *ast.FuncLit:
			if assign, ok := stack[i-1].(*ast.AssignStmt); ok {
				out = append(out, calls(stack[i-2], types.ExprString(assign.Lhs[0]), n.Type))
			}
		case *ast.FuncDecl:
			out = append(out, calls(file, n.Name.Name, n.Type))
		}
	}
	return out
}

// calls binds the parameters of a function, for each call of it within scope.
func calls(scope ast.Node, name string, signature *ast.FuncType) (out []binding) {
	params := fieldNames(signature.Params)
	for _, call := range nodes[*ast.CallExpr](scope) {
		if types.ExprString(call.Fun) != name {
			continue
		}
		b := binding{call, make(map[string]ast.Expr)}
		for i, param := range params {
			if i == len(params)-1 && len(nodes[*ast.Ellipsis](signature)) > 0 {
				b.values[param] = &ast.CompositeLit{Elts: call.Args[i:]}
			} else {
				b.values[param] = call.Args[i]
			}
		}
		out = append(out, b)
	}
	return out
}

// rows binds the fields of a loop variable, for each row of a slice of structs with unkeyed fields.
func rows(file *ast.File, table *ast.CompositeLit, variable ast.Expr) (out []binding) {
	slice, ok := table.Type.(*ast.ArrayType)
	if !ok || variable == nil {
		return nil
	}
	row, _ := slice.Elt.(*ast.StructType)
	for _, spec := range nodes[*ast.TypeSpec](file) {
		if spec.Name.Name == types.ExprString(slice.Elt) {
			row, _ = spec.Type.(*ast.StructType)
		}
	}
	for _, element := range table.Elts {
		values, ok := element.(*ast.CompositeLit)
		if !ok || row == nil {
			return nil
		}
		b := binding{element, make(map[string]ast.Expr)}
		for i, value := range values.Elts {
			b.values[types.ExprString(variable)+"."+fieldNames(row.Fields)[i]] = value
		}
		out = append(out, b)
	}
	return out
}

func (b binding) metric(file *ast.File, call *ast.CallExpr, kind, variant string) (m metric, ok bool) {
	fields := make(map[string]ast.Expr)
	if kind == "Desc" {
		fields["Name"], fields["Help"], fields["Labels"], fields["ConstLabels"] = call.Args[0], call.Args[1], call.Args[2], call.Args[3]
	} else if opts, literal := call.Args[0].(*ast.CompositeLit); literal {
		for _, element := range opts.Elts {
			if pair, keyed := element.(*ast.KeyValueExpr); keyed {
				fields[types.ExprString(pair.Key)] = pair.Value
			}
		}
	}
	if variant == "Vec" {
		fields["Labels"] = call.Args[1]
	}
	ok = fields["Name"] != nil && fields["Help"] != nil
	var parts []string
	for _, part := range []string{"Namespace", "Subsystem", "Name"} {
		if fields[part] != nil {
			parts = append(parts, b.text(fields[part], &ok))
		}
	}
	m = metric{name: strings.Join(parts, "_"), kind: strings.ToLower(kind), help: b.text(fields["Help"], &ok)}
	m.labels = append(b.labels(file, fields["Labels"], &ok), b.labels(file, fields["ConstLabels"], &ok)...)
	if kind == "Desc" {
		m.kind = b.descKind(file, m.name)
	}
	return m, ok
}

// descKind returns the type of a collector's metric, which its descriptor does not state.
func (b binding) descKind(file *ast.File, name string) string {
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	for _, pair := range nodes[*ast.KeyValueExpr](file) {
		if pair.Value == b.use && slices.ContainsFunc(nodes[*ast.CallExpr](file), func(call *ast.CallExpr) bool {
			return strings.HasSuffix(types.ExprString(call.Fun), "ConstHistogram") &&
				strings.HasSuffix(types.ExprString(call.Args[0]), "."+types.ExprString(pair.Key))
		}) {
			return "histogram"
		}
	}
	return "gauge"
}

// text evaluates a string expression. It clears ok if it cannot.
func (b binding) text(e ast.Expr, ok *bool) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if s, err := strconv.Unquote(e.Value); err == nil {
			return s
		}
	case *ast.BinaryExpr:
		return b.text(e.X, ok) + b.text(e.Y, ok)
	case *ast.Ident, *ast.SelectorExpr:
		return binding{}.text(b.values[types.ExprString(e)], ok)
	}
	*ok = false
	return ""
}

// labels evaluates a list of label names, or a map of constant labels, to the names. It clears ok if
// it cannot.
func (b binding) labels(file *ast.File, e ast.Expr, ok *bool) (out []string) {
	switch e := e.(type) {
	case nil:
		return nil
	case *ast.Ident:
		if value := b.values[e.Name]; value != nil || e.Name == "nil" {
			return binding{}.labels(file, value, ok)
		}
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			if pair, keyed := element.(*ast.KeyValueExpr); keyed {
				element = pair.Key
			}
			out = append(out, b.text(element, ok))
		}
		return out
	case *ast.CallExpr: // of a local function that returns a literal
		for _, assign := range nodes[*ast.AssignStmt](file) {
			if results := nodes[*ast.ReturnStmt](assign); len(results) == 1 && types.ExprString(assign.Lhs[0]) == types.ExprString(e.Fun) {
				return b.labels(file, results[0].Results[0], ok)
			}
		}
	}
	*ok = false
	return nil
}

// nodes returns all nodes of type T within root.
func nodes[T ast.Node](root ast.Node) (out []T) {
	for n := range ast.Preorder(root) {
		if n, ok := n.(T); ok {
			out = append(out, n)
		}
	}
	return out
}

func fieldNames(list *ast.FieldList) (out []string) {
	for _, field := range list.List {
		if len(field.Names) == 0 {
			out = append(out, "") // embedded
		}
		for _, name := range field.Names {
			out = append(out, name.Name)
		}
	}
	return out
}

// A declaration that cannot be evaluated is reported, so no metric is left out silently.
func TestMetricsAreReadFromSource(t *testing.T) {
	t.Parallel()
	found, unresolved := metricsOf(t, "a.go", []byte(`package a
func f(computed string) {
	desc := func(name, help string, labels ...string) any { return prometheus.NewDesc("a_"+name, help, labels, nil) }
	m := metrics{sent: desc("sent_total", "Sent.", "peer"), size: desc("size", "Size.")}
	prometheus.MustNewConstHistogram(m.size)
	prometheus.NewGauge(prometheus.GaugeOpts{Name: computed, Help: "Unknown."})
}`))
	require.Equal(t, []metric{{"a_sent_total", "counter", "Sent.", []string{"peer"}}, {"a_size", "histogram", "Size.", nil}}, found)
	require.Equal(t, []string{"a.go:6:2"}, unresolved)
}
