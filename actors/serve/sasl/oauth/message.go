package oauth

import (
	"errors"
	"strings"
)

// Mechanism is the name of the SASL mechanism (RFC 7628).
const Mechanism = "OAUTHBEARER"

// Rejection is the server's challenge for an invalid token. The client acknowledges it, and only
// then does the exchange fail.
const Rejection = `{"status":"invalid_token"}`

var errMessage = errors.New("malformed OAUTHBEARER message")

// ParseMessage returns the authorization id, which may be empty, and the token of a client's
// first message. It ignores extensions.
func ParseMessage(message []byte) (authzID, token string, err error) {
	header, rest, _ := strings.Cut(string(message), "\x01")
	pairs, terminated := strings.CutSuffix(rest, "\x01\x01")
	gs2 := strings.SplitN(header, ",", 4)
	if !terminated || len(gs2) != 3 || gs2[0] != "n" && gs2[0] != "y" || gs2[2] != "" {
		return "", "", errMessage
	}
	authzID, named := strings.CutPrefix(gs2[1], "a=")
	if !named && authzID != "" {
		return "", "", errMessage
	}
	for pair := range strings.SplitSeq(pairs, "\x01") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return "", "", errMessage
		}
		if key != "auth" {
			continue
		}
		repeated := token != ""
		if token, ok = Bearer(value); !ok || repeated {
			return "", "", errMessage
		}
	}
	if token == "" {
		return "", "", errMessage
	}
	return strings.NewReplacer("=2C", ",", "=3D", "=").Replace(authzID), token, nil
}

// Bearer returns the token in the value of an HTTP Authorization header.
func Bearer(authorization string) (token string, ok bool) {
	scheme, token, _ := strings.Cut(authorization, " ")
	if token = strings.Trim(token, " "); token == "" || !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return token, true
}
