package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"reflect"
)

// ContentTypeJSON is the media type of JSON requests and responses.
const ContentTypeJSON = "application/json"

// Handler serves a [Route]. [JSON], [JSONBody] and [Raw] create one.
type Handler struct {
	Serve       http.HandlerFunc
	ContentType string // of the response
	// Request and Response are the types of the JSON bodies, or nil.
	Request, Response reflect.Type
}

// StatusCoder is a response or an error that sets its own HTTP status. Other responses get
// status 200, and other errors 503, which tells the client to retry.
type StatusCoder interface{ HTTPStatus() int }

// JSON returns a handler that responds with the result of f.
func JSON[Response any](f func(*http.Request) (Response, error)) Handler {
	return Handler{ContentType: ContentTypeJSON, Response: reflect.TypeFor[Response](), Serve: func(w http.ResponseWriter, r *http.Request) {
		response, err := f(r)
		if err != nil {
			writeError(w, err)
			return
		}
		status := http.StatusOK
		if s, ok := any(response).(StatusCoder); ok {
			status = s.HTTPStatus()
		}
		writeJSON(w, status, response)
	}}
}

// JSONBody is like [JSON], and passes the decoded request body to f. It requires the content type
// application/json, so that other web sites cannot submit the request from a browser.
func JSONBody[Request, Response any](f func(*http.Request, Request) (Response, error)) Handler {
	h := JSON(func(r *http.Request) (none Response, _ error) {
		if t, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || t != ContentTypeJSON {
			return none, Errorf(http.StatusUnsupportedMediaType, "the content type must be application/json")
		}
		var request Request
		d := json.NewDecoder(r.Body)
		d.DisallowUnknownFields()
		if err := d.Decode(&request); err != nil {
			return none, Errorf(http.StatusBadRequest, "the request is not understood: %v", err)
		}
		return f(r, request)
	})
	h.Request = reflect.TypeFor[Request]()
	return h
}

// Raw returns a handler that writes its own response of the given content type.
func Raw(contentType string, serve http.HandlerFunc) Handler {
	return Handler{ContentType: contentType, Serve: serve}
}

// Error is the body of an error response.
type Error struct {
	Message string `json:"error"` // what failed and why
	status  int
}

// Errorf returns an error that results in the given status.
func Errorf(status int, format string, a ...any) error {
	return &Error{Message: fmt.Sprintf(format, a...), status: status}
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// HTTPStatus implements [StatusCoder].
func (e *Error) HTTPStatus() int { return e.status }

func writeError(w http.ResponseWriter, err error) {
	status := http.StatusServiceUnavailable
	if s := StatusCoder(nil); errors.As(err, &s) {
		status = s.HTTPStatus()
	}
	writeJSON(w, status, Error{Message: err.Error()})
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", ContentTypeJSON)
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body) //nolint:errcheck // the client has disconnected
}
