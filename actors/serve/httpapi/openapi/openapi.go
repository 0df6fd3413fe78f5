// Package openapi generates the OpenAPI 3.1 document and the reference table of a route table.
// It reads descriptions from the comments in the Go source, so only tests import it and it is
// not part of the binary.
package openapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"strings"

	"chronik/actors/serve/httpapi"
)

// object is a JSON object.
type object = map[string]any

// Info is the header of a document.
type Info struct {
	Title, Version, Description string
	Server                      string // default base URL
}

// Document returns the OpenAPI document of routes as JSON. root is the directory of the module.
func Document(info Info, routes []httpapi.Route, root string) (string, error) {
	s := &schemas{root: root, defined: object{}, types: map[string]reflect.Type{}, comments: map[string]map[string]string{}}
	paths := map[string]object{}
	for i := range routes {
		rt := &routes[i]
		if err := check(rt); err != nil {
			return "", fmt.Errorf("route %s %s: %w", rt.Method, rt.Path, err)
		}
		if paths[Path(rt)] == nil {
			paths[Path(rt)] = object{}
		}
		paths[Path(rt)][strings.ToLower(rt.Method)] = operation(rt, s)
	}
	responses := object{}
	for status, e := range commonErrors {
		responses[componentName(status)] = s.errorResponse(e)
	}
	if s.err != nil {
		return "", s.err
	}
	var out strings.Builder
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	err := enc.Encode(struct {
		OpenAPI    string            `json:"openapi"`
		Info       object            `json:"info"`
		Servers    []object          `json:"servers"`
		Security   []object          `json:"security"`
		Paths      map[string]object `json:"paths"`
		Components object            `json:"components"`
	}{
		"3.1.0",
		object{"title": info.Title, "version": info.Version, "description": info.Description},
		[]object{{"url": info.Server}},
		[]object{{}, {"basic": []string{}}, {"bearer": []string{}}, {"certificate": []string{}}}, // {}: an unsecured cluster
		paths,
		object{"schemas": s.defined, "responses": responses, "securitySchemes": object{
			"basic":       object{"type": "http", "scheme": "basic", "description": "Name and password of a SASL user."},
			"bearer":      object{"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": "OAuth token, as for SASL/OAUTHBEARER."},
			"certificate": object{"type": "mutualTLS", "description": "Client certificate issued by the CA in `--admin-tls-client-ca`."},
		}},
	})
	return out.String(), err
}

// Path returns the path of a route in the document.
func Path(rt *httpapi.Route) string { return strings.TrimSuffix(rt.Path, "{$}") }

// check rejects a route whose declaration is incomplete.
func check(rt *httpapi.Route) error {
	wildcards := strings.Count(Path(rt), "{")
	for _, p := range rt.Params {
		if p.Type == "" || p.Description == "" {
			return fmt.Errorf("parameter %s needs a type and a description", p.Name)
		}
		if rt.InPath(p) {
			wildcards--
		}
	}
	switch {
	case rt.Summary == "" || permissions[rt.Permission] == "":
		return errors.New("a summary and a permission are required")
	case wildcards != 0:
		return errors.New("each wildcard of the path must be in Params")
	case rt.Handler.Request != nil && rt.BodyBytesMax == 0:
		return errors.New("the handler reads a body, but BodyBytesMax is 0")
	}
	return nil
}

var permissions = map[httpapi.Permission]string{httpapi.Public: "none", httpapi.Describe: "DESCRIBE", httpapi.Alter: "ALTER"}

var auditing = map[httpapi.Auditing]string{
	httpapi.AuditRejections: "rejections", httpapi.AuditRequest: "requests", httpapi.AuditBody: "requests with body",
}

// commonErrors are the error responses that follow from a route's declaration.
var commonErrors = map[int]string{
	http.StatusBadRequest:           "A parameter or the body is invalid, or the body is too large.",
	http.StatusUnauthorized:         "Credentials are missing or wrong.",
	http.StatusForbidden:            "A permission or TLS is missing, the Host or Origin header is not a name of the node, or the feature is disabled.",
	http.StatusUnsupportedMediaType: "The content type is not application/json.",
	http.StatusServiceUnavailable:   "The node or the cluster cannot serve the request now. A change may have been applied. Retry.",
}

func componentName(status int) string { return strings.ReplaceAll(http.StatusText(status), " ", "") }

func operation(rt *httpapi.Route, s *schemas) object {
	op := object{
		"operationId": operationID(rt), "summary": rt.Summary, "responses": responses(rt, s),
		"x-permission": permissions[rt.Permission], "x-audit": auditing[rt.Audit],
	}
	if rt.Description != "" {
		op["description"] = rt.Description
	}
	if rt.Permission == httpapi.Public {
		op["security"] = []object{}
	}
	var params []object
	for _, p := range rt.Params {
		in, schema := "query", object{"type": p.Type}
		if rt.InPath(p) {
			in = "path"
		}
		if p.Type == "integer" {
			schema["format"] = "int64"
		}
		if p.Values != nil {
			schema["enum"] = p.Values
		}
		params = append(params, object{"name": p.Name, "in": in, "description": p.Description, "required": p.Required || rt.InPath(p), "schema": schema})
	}
	if params != nil {
		op["parameters"] = params
	}
	if rt.BodyBytesMax > 0 {
		content := object{"text/plain": object{}}
		if t := rt.Handler.Request; t != nil {
			content = object{httpapi.ContentTypeJSON: object{"schema": s.request(t)}}
		}
		op["requestBody"] = object{"required": true, "description": fmt.Sprintf("At most %d bytes.", rt.BodyBytesMax), "content": content}
	}
	return op
}

// operationID returns a name such as getClusterCanStop.
func operationID(rt *httpapi.Route) string {
	words := []string{strings.ToLower(rt.Method)}
	for word := range strings.FieldsFuncSeq(strings.TrimPrefix(Path(rt), "/api/v1"), func(r rune) bool { return strings.ContainsRune("/-{}", r) }) {
		words = append(words, capitalize(word))
	}
	id := strings.Join(words, "")
	if Path(rt) == "/" {
		id += "Root"
	}
	return id
}

func responses(rt *httpapi.Route, s *schemas) object {
	h, media := rt.Handler, object{}
	if h.Response != nil {
		media["schema"] = s.of(h.Response)
	}
	content := object{h.ContentType: media}
	out := object{"200": object{"description": "Success.", "content": content}}
	for status, applies := range map[int]bool{
		http.StatusBadRequest:           h.Request != nil || h.Response != nil && rt.Params != nil,
		http.StatusUnauthorized:         rt.Permission != httpapi.Public,
		http.StatusForbidden:            true,
		http.StatusUnsupportedMediaType: h.Request != nil,
		http.StatusServiceUnavailable:   rt.Permission != httpapi.Public,
	} {
		if applies {
			out[strconv.Itoa(status)] = object{"$ref": "#/components/responses/" + componentName(status)}
		}
	}
	for status, description := range rt.Errors {
		response := s.errorResponse(description)
		switch {
		case h.Response == nil: // the handler writes its own errors
			response["content"].(object)[h.ContentType] = media
		case h.Response.Implements(reflect.TypeFor[httpapi.StatusCoder]()):
			response["content"] = content
		}
		out[strconv.Itoa(status)] = response
	}
	return out
}

func (s *schemas) errorResponse(description string) object {
	return object{"description": description, "content": object{httpapi.ContentTypeJSON: object{"schema": s.of(reflect.TypeFor[httpapi.Error]())}}}
}
