package adminapi

import "time"

// Invite requests an invitation.
type Invite struct {
	Seconds int64 `json:"seconds"` // lifetime, from 1 to 604800 (a week); required
}

// Invitation lets one new node join a secured cluster.
type Invitation struct {
	Token   string    `json:"token"`   // secret for the --secure-token of the new node
	Addr    string    `json:"addr"`    // address where the new node redeems the token
	Expires time.Time `json:"expires"` // end of the lifetime
}

// InvitationMax is the longest lifetime of an invitation.
const InvitationMax = 7 * 24 * time.Hour
