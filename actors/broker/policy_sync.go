package broker

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"time"

	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
)

const (
	// policyFile holds the last policy that the node applied. It protects the admin API during a
	// start, until the metadata are replayed. A node that never enforced ACLs has none.
	policyFile = "access-policy.json"
	// policyTimeout bounds one attempt to record the node's access settings in the metadata.
	policyTimeout = 5 * time.Second
	// policyRetry is the pause after a failed attempt.
	policyRetry = time.Second
)

// savedPolicy is the content of policyFile.
type savedPolicy struct {
	Version uint64 // of the metadata
	Policy  authz.Policy
}

// loadPolicy reads policyFile and subscribes to metadata changes. It runs before the admin API serves.
func (b *Broker) loadPolicy() {
	b.policy.changed = make(chan struct{}, 1)
	next := b.node.Options.OnImage
	b.node.Options.OnImage = func(before, image *metafsm.Image) {
		next(before, image)
		select {
		case b.policy.changed <- struct{}{}:
		default:
		}
	}
	var saved savedPolicy
	switch err := b.node.Dir.Load(policyFile, &saved); {
	case errors.Is(err, fs.ErrNotExist):
		return
	case err != nil:
		b.log.Warn().Err(err).Str("file", policyFile).Msg("cannot read the saved access policy; the admin API serves only super users until the node has started")
		saved = savedPolicy{Version: math.MaxUint64, Policy: b.startingPolicy(nil)}
		saved.Policy.Enforced, saved.Policy.AllowIfNoACL, saved.Policy.PlaintextExempt = true, false, false
	}
	b.policy.saved.Store(&saved)
}

// startPolicy records the node's access settings in the metadata before clients can connect, and
// again whenever a change, such as a feature upgrade, calls for it. The node applies its own
// settings even while they are not recorded.
func (b *Broker) startPolicy(ctx context.Context) error {
	b.policy.current.Store(true)
	err := b.syncPolicy(ctx)
	if err != nil {
		b.log.Warn().Err(err).Msg("cannot record the first user or the access settings yet; retrying")
	}
	if err := b.recoverSuperUser(ctx); err != nil {
		return err
	}
	for _, w := range b.accessWeaknesses() {
		b.log.Warn().Str("advice", w.Advice).Msg(w.Problem)
	}
	b.servers.wg.Go(func() { b.followPolicy(err != nil) })
	return nil
}

func (b *Broker) followPolicy(failed bool) {
	for {
		var retry <-chan time.Time
		changed := b.policy.changed
		if failed { // a rejected proposal changes the image too
			retry, changed = time.After(policyRetry), nil
		}
		select {
		case <-changed:
		case <-retry:
		case <-b.node.Living.Done():
			return
		}
		failed = b.syncPolicy(b.node.Living) != nil
	}
}

// syncPolicy proposes and writes only what differs.
func (b *Broker) syncPolicy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, policyTimeout)
	defer cancel()
	return errors.Join(b.publishFlags(ctx), b.ensureFirstUser(ctx), b.savePolicy())
}

// publishFlags makes the node's access flags known to all other nodes.
func (b *Broker) publishFlags(ctx context.Context) error {
	image := b.node.Image.Load()
	self, flags := image.Broker(b.node.ID()), b.localAccess(image).Flags
	// A newer incarnation of this node may have other flags.
	if self == nil || self.BootEpoch > b.node.BootEpoch || !image.HasBrokerConfigs() || self.AccessFlags().Equal(flags) {
		return nil
	}
	_, err := b.node.Propose(ctx, flags.Publish(self.ID))
	return err
}

func (b *Broker) savePolicy() error {
	a, old := b.applied(), b.policy.saved.Load()
	if old == nil && !a.policy.Enforced || old != nil && old.Policy.Equal(&a.policy) && old.Version <= a.image.Version() {
		return nil
	}
	saved := &savedPolicy{Version: a.image.Version(), Policy: a.policy}
	if err := b.node.Dir.Save(policyFile, saved); err != nil {
		return err
	}
	b.policy.saved.Store(saved)
	b.log.Info().Bool("enforced", a.policy.Enforced).Strs("super_users", a.policy.SuperUsers).
		Bool("allow_everyone_if_no_acl_found", a.policy.AllowIfNoACL).Msg("access policy changed")
	b.auditPolicy(&a.policy)
	return nil
}
