package admin

import (
	"io"
	"net/http"
	"os"
)

// commandLine serves the path of the binary without its arguments. They can hold secrets, such as
// --secure-token or the flags of a program that embeds the broker.
func commandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	io.WriteString(w, os.Args[0]) //nolint:errcheck,gosec // the client has disconnected; plain text
}
