package broker

import (
	"errors"
	"net"
	"time"

	"chronik/actors/peers/link"
	"chronik/actors/serve/audit"
	"chronik/protocol/adminapi"
)

// invite issues a token with which one new node fetches the bundle from this node.
func (b *Broker) invite(life time.Duration) (*adminapi.Invitation, error) {
	switch {
	case b.cfg.Bundle == "" || b.cfg.ClusterTLS.Cert == "" || !b.cfg.AdminAccess.Login:
		return nil, &adminapi.Refusal{Reason: "this node was not secured by --secure or --secure-bundle: new nodes need no token, only --join"}
	case !b.node.Ready.Load():
		return nil, errors.New("this node is starting or stopping")
	}
	bundle, err := b.bundleForInvited()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	token, err := b.net.invited.Issue(b.net.raftAddr, b.net.gossip.Addr(), []byte(bundle), now, life)
	if err != nil {
		return nil, &adminapi.Refusal{Reason: err.Error()}
	}
	return &adminapi.Invitation{Token: token.Text(), Addr: token.Links, Expires: now.Add(life).UTC().Truncate(time.Second)}, nil
}

// answerInvited is link.Options.OnGuest.
func (b *Broker) answerInvited(from net.Addr, ticket link.Ticket) []byte {
	sealed := b.net.invited.Take(ticket, time.Now())
	event := audit.Event{From: from.String(), Request: "AcceptInvitation", Result: audit.OK}
	if sealed == nil {
		event.Result = "no such invitation"
	} else {
		b.log.Info().Stringer("from", from).Msg("an invited node was given the cluster's bundle")
	}
	b.audit.Note(event)
	return sealed
}
