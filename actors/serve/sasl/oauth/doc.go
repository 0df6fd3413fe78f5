// Package oauth verifies OAuth 2.0 access tokens: JWTs that an OIDC provider has signed with one
// of the keys in its JSON Web Key Set (JWKS). It also parses the SASL/OAUTHBEARER message that
// carries such a token.
//
// No error or log line of this package contains a token.
package oauth
