package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// saslAuthenticate rejects a request that is out of order. Package sasl handles authentication, so a
// SASL request arrives here only if the listener has no SASL or the client is already
// authenticated.
func (h *Handler) saslAuthenticate(_ *conn.Request, req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	resp.ErrorCode, resp.ErrorMessage = h.count(kerr.IllegalSaslState), new("SaslAuthenticate request received after successful authentication")
	return resp
}
