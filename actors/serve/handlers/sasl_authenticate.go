package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

// Logins are served before requests come here (package login). What does come is out of order:
// the listener asks for none, or the client is in already.

func (h *Handler) saslAuthenticate(_ *conn.Request, req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	resp.ErrorCode, resp.ErrorMessage = h.count(kerr.IllegalSaslState), new("SaslAuthenticate request received after successful authentication")
	return resp
}
