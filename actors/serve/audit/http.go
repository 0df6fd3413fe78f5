package audit

import "net/http"

// AdminRequest records a request to the admin API that was denied or that changes something.
// handled reports whether it reached its handler, and body is what that read.
func (l *Log) AdminRequest(r *http.Request, user string, status int, handled bool, body string) {
	e := Event{User: user, From: r.RemoteAddr, Request: r.Method + " " + r.URL.Path, Result: http.StatusText(status), Kind: KindDenial}
	switch {
	case status < http.StatusMultipleChoices:
		e.Result, e.Outcome = OK, Done
	case !handled && status != http.StatusForbidden:
		e.User, e.Claimed, e.Outcome = "", user, Denied // the name was not verified
	case status == http.StatusForbidden:
		e.Outcome = Denied
	case status >= http.StatusInternalServerError:
		e.Outcome = Unknown
	default:
		e.Outcome = Failed
	}
	if e.Outcome == Done || r.Method != http.MethodGet && r.Method != http.MethodHead {
		e.Kind = kindOfChange(e.Outcome)
	}
	if body != "" {
		e.What = []string{body}
	}
	l.Note(e)
}
