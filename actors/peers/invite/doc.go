// Package invite transfers the shared secrets of a secured cluster to a new node that presents a
// token.
//
// A member issues the token and records it in its [Book]. The new node has neither a certificate
// nor a trusted CA yet, so the token's secret is the only basis of trust. The new node identifies
// the invitation by one hash of the secret, and the response is encrypted with a key derived from
// another. An eavesdropper or a man in the middle learns nothing and cannot make the node join a
// different cluster.
package invite
