package openapi

import (
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"chronik/actors/serve/httpapi"
)

// Markdown returns the sections of a reference page: the table of routes, the details of the
// routes that take parameters or have their own errors, and the common errors.
func Markdown(routes []httpapi.Route) string {
	var b strings.Builder
	b.WriteString("## Routes\n\n| Route | Purpose | Permission | Response |\n|--|--|--|--|\n")
	for i := range routes {
		rt := &routes[i]
		response := rt.Handler.ContentType
		if t := rt.Handler.Response; t != nil {
			response = schemaLabel(t)
		}
		fmt.Fprintf(&b, "| `%s %s` | %s | %s | %s |\n", rt.Method, Path(rt), rt.Summary, permissions[rt.Permission], response)
	}
	b.WriteString("\n## Errors\n\nAn error has the body `{\"error\": \"message\"}`. These statuses are common to the routes:\n\n| Status | Meaning |\n|--|--|\n")
	for _, status := range slices.Sorted(maps.Keys(commonErrors)) {
		fmt.Fprintf(&b, "| %d | %s |\n", status, commonErrors[status])
	}
	b.WriteString("\n## Parameters and route-specific errors\n")
	for i := range routes {
		writeDetails(&b, &routes[i])
	}
	return b.String()
}

func writeDetails(b *strings.Builder, rt *httpapi.Route) {
	var items []string
	for _, p := range rt.Params {
		kind := p.Type
		if p.Required {
			kind += ", required"
		}
		item := fmt.Sprintf("`%s` (%s): %s", p.Name, kind, p.Description)
		if p.Values != nil {
			item += " One of `" + strings.Join(p.Values, "`, `") + "`."
		}
		items = append(items, item)
	}
	if t := rt.Handler.Request; t != nil {
		items = append(items, fmt.Sprintf("Body: %s, at most %d KiB, with the fields `%s`.", schemaLabel(t), rt.BodyBytesMax>>10, strings.Join(fieldNames(t), "`, `")))
	}
	for _, status := range slices.Sorted(maps.Keys(rt.Errors)) {
		if status != http.StatusServiceUnavailable { // the table of common errors has it
			items = append(items, fmt.Sprintf("Status %d: %s", status, rt.Errors[status]))
		}
	}
	if items == nil {
		return
	}
	fmt.Fprintf(b, "\n### %s %s\n\n", rt.Method, Path(rt))
	if rt.Description != "" {
		b.WriteString(rt.Description + "\n\n")
	}
	b.WriteString("- " + strings.Join(items, "\n- ") + "\n")
}

func fieldNames(t reflect.Type) (names []string) {
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
}

func schemaLabel(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		return schemaLabel(t.Elem())
	}
	if t.Kind() == reflect.Slice {
		return "array of " + schemaLabel(t.Elem())
	}
	return "`" + nameOf(t) + "`"
}
