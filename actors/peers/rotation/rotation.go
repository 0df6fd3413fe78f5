// Package rotation replaces a secured cluster's bundle while the cluster serves.
//
// The operator delivers the successor bundle to each node as a file. A node then compares its own
// [Phase] with those of all members and takes one step at a time. Peers report only fingerprints
// and phases, so a peer can delay or hasten a rotation but cannot choose a node's bundle.
package rotation

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"chronik/cluster/metafsm"
)

// Phase is how far a node has come in a rotation. It only rises.
type Phase uint8

// The phases. A node leaves one when all members have reached it.
const (
	None      Phase = iota // no rotation is in progress
	TrustBoth              // uses the old CA and gossip key, accepts both
	UseNew                 // uses the new ones, accepts both
	DropOld                // accepts only the new ones; the first user's password is replaced next
)

// String returns the name that the admin API and the log use.
func (p Phase) String() string {
	if p > DropOld {
		return fmt.Sprint("phase ", uint8(p))
	}
	return [...]string{"none", "trust-both", "use-new", "drop-old"}[p]
}

// State is a node's durable position. Bundles are named by the fingerprint of their CA.
type State struct {
	Bundle string `msgpack:"bundle"`
	Next   string `msgpack:"next"` // empty in phase None
	Phase  Phase  `msgpack:"phase"`
}

// reached reports whether a node in state s has come at least as far as own.
func (s State) reached(own State) bool {
	return s.Bundle == own.Next || s.Next == own.Next && s.Phase >= own.Phase
}

// Status is what a node reports to its peers. Its State is in effect, not only on disk.
type Status struct {
	State
	// Problem is why the node's last step failed.
	Problem string `msgpack:"problem"`
	// NotRotated names the flags whose files belong to the operator. The [Node] fills it in.
	NotRotated []string `msgpack:"not_rotated"`
}

// Secrets are the parts of a bundle that a node uses beside its files.
type Secrets struct {
	Bundle    metafsm.Secret // encoded, for invited nodes
	FirstUser []metafsm.Credential
	Seed      metafsm.Secret
	// FormerSeeds are those of the bundles that this one has replaced, oldest first.
	FormerSeeds []metafsm.Secret
}

// Store keeps a node's bundles and phase, and the files that follow from them. It is safe for
// concurrent use.
type Store interface {
	State() State
	// Secrets returns those of the newest bundle.
	Secrets() Secrets
	// Accept begins a rotation if the operator has delivered a successor bundle.
	Accept() error
	// Advance enters the next phase durably. After DropOld the successor is the node's bundle.
	Advance() error
	// Sync makes the certificate and key files match the state.
	Sync() error
}

// Member is a node of the cluster with its status, or with the reason why that is unknown.
type Member struct {
	ID     int32
	Label  string
	Status Status
	Err    error
}

// Node is the running node whose secrets are rotated.
type Node interface {
	// Apply puts the files of a state into effect, and closes what it no longer authenticates.
	Apply(s State) error
	// Obstacle returns why the node may not go beyond TrustBoth, or nil.
	Obstacle() error
	// Members asks all members, this node included. It fails if they are not known yet.
	Members(ctx context.Context) ([]Member, error)
	// HasOldPassword reports whether the node's metadata still have the first user of a bundle
	// before s. It is true while that is unknown.
	HasOldPassword(s Secrets) bool
	// SetPassword replicates the seed and the first user, provided that the cluster has no members
	// but these.
	SetPassword(ctx context.Context, s Secrets, members []int32) error
	// CloseFirstUser closes the connections that the old password may have authenticated.
	CloseFirstUser(s Secrets)
}

// Rotator takes a node through its phases.
type Rotator struct {
	store  Store
	node   Node
	status atomic.Pointer[Status]
}

// New returns the rotator of a node that has started with the store's current files.
func New(store Store, node Node) *Rotator {
	r := &Rotator{store: store, node: node}
	r.status.Store(&Status{State: store.State()})
	return r
}

// Status returns the state that is in effect.
func (r *Rotator) Status() Status { return *r.status.Load() }

// Step accepts a delivered bundle and advances by at most one phase. It can be repeated after
// any failure, which [Status.Problem] describes until then. Only one goroutine may call it.
func (r *Rotator) Step(ctx context.Context) Status {
	rejected := r.store.Accept() // a wrong file does not stop a rotation in progress
	err := r.apply()
	if err == nil {
		err = r.advance(ctx)
	}
	if err == nil {
		err = rejected
	}
	status := Status{State: r.Status().State}
	if err != nil {
		status.Problem = err.Error()
	}
	r.status.Store(&status)
	return status
}

// apply puts the durable state into effect. Only then do peers learn of it.
func (r *Rotator) apply() error {
	state := r.store.State()
	if state == r.Status().State {
		return nil
	}
	if err := r.store.Sync(); err != nil {
		return err
	}
	if err := r.node.Apply(state); err != nil {
		return err
	}
	r.status.Store(&Status{State: state})
	return nil
}

func (r *Rotator) advance(ctx context.Context) error {
	own := r.Status().State
	if own.Phase == None {
		return nil
	}
	if err := r.node.Obstacle(); err != nil {
		return err
	}
	secrets := r.store.Secrets()
	if own.Phase == DropOld && !r.node.HasOldPassword(secrets) {
		r.node.CloseFirstUser(secrets)
		return r.next()
	}
	members, err := r.node.Members(ctx)
	if err != nil || slices.ContainsFunc(members, func(m Member) bool { return m.Err != nil || !m.Status.reached(own) }) {
		return err
	}
	if own.Phase < DropOld {
		return r.next()
	}
	// This node's links accept only the new CA, so the reports are authentic: no link of any
	// member is left that the old bundle authenticates.
	ids := make([]int32, len(members))
	for i, m := range members {
		ids[i] = m.ID
	}
	return r.node.SetPassword(ctx, secrets, ids)
}

func (r *Rotator) next() error {
	if err := r.store.Advance(); err != nil {
		return err
	}
	return r.apply()
}
