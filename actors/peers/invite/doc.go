// Package invite hands what the nodes of a locked cluster have in common to a new one that has
// a token.
//
// A member makes the token and remembers it in its [Book]. The new node has no certificate yet
// and knows no authority, so the token's secret is all that the two trust: the new node names the
// invitation by a hash of it, and the answer is sealed with another one. Who listens or stands
// between them learns nothing, and can make the new node join no other cluster.
package invite
