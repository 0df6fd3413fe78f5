package conn

import (
	"fmt"

	"github.com/rs/zerolog"

	"chronik/protocol"
)

// loggedClientIDBytes bounds the client id in the log. The client may be unauthenticated.
const loggedClientIDBytes = 256

// unsupportedError is a request for an API or version that the node does not support.
type unsupportedError struct {
	api      protocol.APIKey
	version  int16
	versions string // the supported range; empty if the API is not supported at all
	clientID string
}

// UnsupportedAPI returns the error that closes the connection of a request for an unsupported API.
func (r *Request) UnsupportedAPI() error { return r.unsupported("") }

// UnsupportedVersion returns the error that closes the connection of a request whose version is
// outside the supported range.
func (r *Request) UnsupportedVersion(minVersion, maxVersion int16) error {
	return r.unsupported(fmt.Sprintf("%d-%d", minVersion, maxVersion))
}

func (r *Request) unsupported(versions string) error {
	id := r.Header.ClientID
	return &ProtocolError{&unsupportedError{r.Header.Key, r.Header.Version, versions, string(id[:min(len(id), loggedClientIDBytes)])}}
}

func (e *unsupportedError) Error() string {
	return fmt.Sprintf("%v version %d is not supported", e.api, e.version)
}

func (e *unsupportedError) log(log *zerolog.Logger) {
	event := log.Warn().Stringer("api", e.api).Int16("version", e.version).Str("client_id", e.clientID)
	if e.versions == "" {
		event.Msg("connection closed: unsupported API")
		return
	}
	event.Str("supported_versions", e.versions).Msg("connection closed: unsupported API version")
}
