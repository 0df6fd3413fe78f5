package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
)

func (h *Handler) saslHandshake(_ *conn.Request, req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.ErrorCode = h.count(kerr.IllegalSaslState)
	return resp
}
