package adminapi

import "time"

// Invite is the request for an [Invitation].
type Invite struct {
	// Seconds is its lifetime.
	Seconds int64 `json:"seconds"`
}

// Invitation lets one new node join a secured cluster.
type Invitation struct {
	Token string `json:"token"`
	// Addr is where the new node redeems the token.
	Addr    string    `json:"addr"`
	Expires time.Time `json:"expires"`
}

// InvitationMax is the longest lifetime of an invitation.
const InvitationMax = 7 * 24 * time.Hour
