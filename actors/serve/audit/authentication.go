package audit

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// Channel is how a client authenticates. It is the "request" field of the record.
type Channel string

// The channels of authentication.
const (
	ViaSASL  Channel = "SaslAuthenticate"  // SASL on a Kafka listener
	ViaTLS   Channel = "TLSHandshake"      // a client certificate in a TLS handshake
	ViaAdmin Channel = "AdminAuthenticate" // a request to the admin API
)

// Mechanisms other than those of SASL, which keep their SASL names.
const (
	Certificate = "CERTIFICATE" // a TLS client certificate
	Basic       = "BASIC"       // HTTP Basic authentication
	Bearer      = "BEARER"      // an HTTP bearer token
)

// authenticationFailed is the result of a failure on channels other than SASL.
const authenticationFailed = "AUTHENTICATION_FAILED"

// Authentication is one attempt of a client to authenticate.
type Authentication struct {
	Via Channel
	// Mechanism is a SASL mechanism, [Certificate], [Basic] or [Bearer].
	Mechanism string
	// Principal is the user name, without "User:". After a failure it is the name that the
	// client claimed, or empty.
	Principal string
	// From is the client's address, as host:port.
	From string
	// Err is the reason for a failure, and nil on success. It must not contain a secret.
	Err error
}

// Authenticated records a successful or failed authentication. It never blocks, and may be called
// for every attempt: repetitions are aggregated.
func (l *Log) Authenticated(a Authentication) {
	if l == nil {
		return
	}
	e := Event{User: a.Principal, From: a.From, Request: string(a.Via), Mechanism: a.Mechanism, Result: OK, Kind: KindAuthentication}
	if a.Err != nil {
		e.User, e.Claimed, e.What, e.Result = "", a.Principal, []string{a.Err.Error()}, authenticationFailed
		if a.Via == ViaSASL {
			e.Result = kerr.SaslAuthenticationFailed.Message
		}
	}
	l.Note(e)
}
