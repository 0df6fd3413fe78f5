package openapi

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"time"
)

// schemas derives JSON schemas from Go types.
type schemas struct {
	root     string
	defined  object                       // by name
	types    map[string]reflect.Type      // by name
	comments map[string]map[string]string // by package, then by Type or Type.Field
	err      error
}

func (s *schemas) failf(format string, a ...any) {
	s.err = errors.Join(s.err, fmt.Errorf(format, a...))
}

// of returns the schema of a type. Structs become components.
func (s *schemas) of(t reflect.Type) object {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return s.of(t.Elem())
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case kind == reflect.String || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return object{"type": "string"}
	case kind == reflect.Bool:
		return object{"type": "boolean"}
	case kind == reflect.Int32:
		return object{"type": "integer", "format": "int32"}
	case kind == reflect.Int || kind == reflect.Int64 || kind == reflect.Uint32:
		return object{"type": "integer", "format": "int64"}
	case kind == reflect.Uint64:
		return object{"type": "integer", "format": "uint64", "minimum": 0}
	case kind == reflect.Float64:
		return object{"type": "number", "format": "double"}
	case kind == reflect.Slice:
		return object{"type": "array", "items": s.of(t.Elem())}
	case kind == reflect.Struct:
		return s.component(t)
	}
	s.failf("type %s has no schema", t)
	return object{}
}

// request returns the schema of a request body. Its fields are optional, and unknown fields are
// rejected.
func (s *schemas) request(t reflect.Type) object {
	ref := s.component(t)
	schema := s.defined[nameOf(t)].(object)
	delete(schema, "required")
	schema["additionalProperties"] = false
	return ref
}

// nameOf returns the component name of a struct. Types outside the API's own packages are
// qualified, as in ChaosStatus.
func nameOf(t reflect.Type) string {
	if pkg := filepath.Base(t.PkgPath()); !strings.HasSuffix(pkg, "api") {
		return capitalize(pkg) + t.Name()
	}
	return t.Name()
}

func (s *schemas) component(t reflect.Type) object {
	name := nameOf(t)
	if known, ok := s.types[name]; ok && known != t {
		s.failf("types %s and %s have the same schema name", known, t)
	} else if !ok {
		s.types[name] = t
		properties := object{}
		schema := object{"type": "object", "description": s.describe(t, ""), "properties": properties}
		if required := s.addFields(properties, t); required != nil {
			schema["required"] = required
		}
		s.defined[name] = schema
	}
	return object{"$ref": "#/components/schemas/" + name}
}

// addFields adds the fields of a struct to properties and returns those that are always present.
func (s *schemas) addFields(properties object, t reflect.Type) (required []string) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && name == "" {
			required = append(required, s.addFields(properties, f.Type)...)
			continue
		}
		if !f.IsExported() || name == "-" {
			continue
		}
		name = cmp.Or(name, f.Name)
		schema := s.of(f.Type)
		if !strings.Contains(options, "omit") {
			required = append(required, name)
			if f.Type.Kind() == reflect.Pointer {
				schema = nullable(schema)
			}
		}
		schema["description"] = s.describe(t, f.Name)
		properties[name] = schema
	}
	return required
}

func nullable(schema object) object {
	if kind, ok := schema["type"]; ok {
		schema["type"] = []any{kind, "null"}
		return schema
	}
	return object{"anyOf": []object{schema, {"type": "null"}}}
}

// internalMarkup matches what only readers of the Go source need: invariant numbers and the
// brackets of doc links.
var internalMarkup = regexp.MustCompile(` \(R\d+\)|\[([A-Z][\w.]*)\]`)

// describe returns the comment of a type, or of one of its fields, as a sentence.
func (s *schemas) describe(t reflect.Type, field string) string {
	key := strings.TrimSuffix(t.Name()+"."+field, ".")
	text := strings.Join(strings.Fields(s.commentsOf(t.PkgPath())[key]), " ")
	if text == "" {
		s.failf("%s in %s needs a comment", key, t.PkgPath())
		return ""
	}
	for _, verb := range []string{" is ", " are "} {
		text = strings.TrimPrefix(text, cmp.Or(field, t.Name())+verb)
	}
	return capitalize(strings.TrimSuffix(internalMarkup.ReplaceAllString(text, "$1"), ".")) + "."
}

// commentsOf returns the comments of the structs and fields of a package in this module.
func (s *schemas) commentsOf(pkg string) map[string]string {
	if s.comments[pkg] != nil {
		return s.comments[pkg]
	}
	found := map[string]string{}
	s.comments[pkg] = found
	_, dir, _ := strings.Cut(pkg, "/")
	files, err := filepath.Glob(filepath.Join(s.root, dir, "*.go"))
	s.err = errors.Join(s.err, err)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			s.failf("reading comments: %w", err)
			continue
		}
		for _, decl := range file.Decls {
			if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				addComments(found, d)
			}
		}
	}
	return found
}

func addComments(found map[string]string, d *ast.GenDecl) {
	for _, spec := range d.Specs {
		t := spec.(*ast.TypeSpec)
		found[t.Name.Name] = cmp.Or(t.Doc, d.Doc).Text()
		if st, ok := t.Type.(*ast.StructType); ok {
			for _, f := range st.Fields.List {
				for _, name := range f.Names {
					found[t.Name.Name+"."+name.Name] = cmp.Or(f.Doc, f.Comment).Text()
				}
			}
		}
	}
}

func capitalize(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
