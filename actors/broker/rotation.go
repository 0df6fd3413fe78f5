package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"chronik/actors/health/doctor"
	"chronik/actors/node/core"
	"chronik/actors/peers/rotation"
	"chronik/actors/serve/audit"
	"chronik/cluster/metafsm"
	"chronik/protocol/adminapi"
)

const (
	// methodRotation asks a node for its rotation.Status.
	methodRotation = "rotation.status"
	// deliveryInterval is how often a node checks for a delivered bundle. A request for its
	// status makes it check immediately.
	deliveryInterval = 10 * time.Second
	// rotationInterval is the time between two steps of a rotation in progress.
	rotationInterval = 500 * time.Millisecond
	// rotationStepTimeout bounds one step, which may propose a metadata command.
	rotationStepTimeout = 10 * time.Second
)

// rotator connects a [rotation.Rotator] to the broker. It implements [rotation.Node].
type rotator struct {
	*rotation.Rotator
	b          *Broker
	asked      chan struct{} // capacity 1
	notRotated []string
}

// handleRotation lets peers ask for the node's phase. It must run before the links start.
func (b *Broker) handleRotation() {
	if b.cfg.Rotation == nil {
		return
	}
	r := &rotator{b: b, asked: make(chan struct{}, 1), notRotated: b.cfg.notRotated()}
	r.Rotator = rotation.New(b.cfg.Rotation, r)
	core.HandleEarly(&b.node.Network, methodRotation, core.Plain(func(*struct{}) (rotation.Status, error) { return r.report(), nil }))
	b.net.rotator.Store(r)
}

// followRotation takes the node through rotations until it stops.
func (b *Broker) followRotation() {
	if r := b.net.rotator.Load(); r != nil {
		b.servers.wg.Go(func() { r.run(b.node.Living) })
	}
}

func (r *rotator) run(ctx context.Context) {
	for problem := ""; ; {
		step, cancel := context.WithTimeout(ctx, rotationStepTimeout)
		status := r.Step(step)
		cancel()
		if status.Problem != problem && status.Problem != "" && r.b.node.Ready.Load() {
			r.b.log.Warn().Str("problem", status.Problem).Msg("bundle rotation cannot proceed")
			problem = status.Problem
		}
		wait, asked := deliveryInterval, r.asked
		if status.Phase != rotation.None {
			wait, asked = rotationInterval, nil // rotating nodes would wake each other without pause
		}
		select {
		case <-time.After(wait):
		case <-asked:
		case <-ctx.Done():
			return
		}
	}
}

// report returns the node's status, and has it check for a delivered bundle.
func (r *rotator) report() rotation.Status {
	select {
	case r.asked <- struct{}{}:
	default:
	}
	status := r.Status()
	status.NotRotated = r.notRotated
	return status
}

// isGenerated reports whether a file is in the directory that the node fills from its bundle.
func (c *Config) isGenerated(path string) bool {
	dir, err := os.Stat(filepath.Dir(path))
	own, ownErr := os.Stat(filepath.Join(c.DataDir, SecureDir))
	return path != "" && err == nil && ownErr == nil && os.SameFile(dir, own)
}

// notRotated returns the flags that name the operator's own certificates and keys.
func (c *Config) notRotated() (flags []string) {
	for flag, path := range map[string]string{
		"--kafka-tls-cert": c.KafkaTLS.Cert, "--kafka-tls-client-ca": c.KafkaTLS.ClientCA,
		"--admin-tls-cert": c.AdminAccess.Cert, "--admin-tls-client-ca": c.AdminAccess.ClientCA,
		"--cluster-tls-cert": c.ClusterTLS.Cert, "--cluster-tls-ca": c.ClusterTLS.CA, "--gossip-keys": c.GossipKeys,
	} {
		if path != "" && !c.isGenerated(path) {
			flags = append(flags, flag)
		}
	}
	slices.Sort(flags)
	return flags
}

// Errors with which a rotation closes connections.
var (
	errOldCA       = errors.New("the cluster CA was replaced")
	errOldPassword = errors.New("the first user's password was replaced")
)

// Apply implements [rotation.Node].
func (r *rotator) Apply(s rotation.State) error {
	b := r.b
	b.net.invited.Clear()
	if err := r.reload(); err != nil {
		return err
	}
	if s.Phase == rotation.DropOld {
		b.net.links.Load().CloseUntrusted()
		b.servers.admin.CloseConnections()
		for i, server := range b.servers.kafka {
			if b.cfg.Listeners[i].encrypts() && b.cfg.isGenerated(b.cfg.KafkaTLS.ClientCA) {
				server.CloseAll(errOldCA)
			}
		}
	}
	what, phase := cmp.Or(s.Next, s.Bundle), s.Phase.String()
	if s.Phase == rotation.None {
		phase = "complete"
	}
	b.log.Info().Str("bundle", what).Str("phase", phase).Strs("not_rotated", r.notRotated).Msg("bundle rotation advanced")
	b.audit.Note(audit.Event{Request: "RotateBundle", What: []string{phase + " " + what}, Result: audit.OK})
	return nil
}

// reload puts the certificate and key files into effect. Unlike ReloadFiles, it fails for as long
// as one of them is unusable.
func (r *rotator) reload() error {
	err := r.b.ReloadFiles()
	for _, s := range r.b.certs.all() {
		err = cmp.Or(err, s.Problem())
	}
	return err
}

// Obstacle implements [rotation.Node].
func (r *rotator) Obstacle() error {
	b := r.b
	switch ready, image := b.node.Ready.Load(), b.node.Image.Load(); {
	case b.cfg.ClusterTLS.Optional:
		return errors.New("--cluster-tls-optional admits peers without a certificate: restart the node without it")
	case !ready:
		return errors.New("the node is starting or stopping")
	case !image.CanRotateSecrets():
		return errors.New("a rotation needs feature level 4: run 'chronik cluster features upgrade'")
	case image.FirstUser() == "" && b.localAccess(image).FirstUser != "":
		// Until then ACLs are enforced only because the seed matches the old bundle.
		return errors.New("the metadata have not recorded the first user yet")
	}
	return nil
}

// Members implements [rotation.Node].
func (r *rotator) Members(ctx context.Context) ([]rotation.Member, error) {
	node := r.b.node
	if !node.Ready.Load() {
		return nil, errors.New("the node is starting or stopping")
	}
	ctx, cancel := context.WithTimeout(ctx, core.AnswerTimeout)
	defer cancel()
	brokers := node.Image.Load().Brokers()
	members := make([]rotation.Member, len(brokers))
	var wg sync.WaitGroup
	for i, peer := range brokers {
		m := &members[i]
		m.ID, m.Label = peer.ID, peer.Label
		if len(peer.Listeners) > 0 {
			m.Label = cmp.Or(m.Label, core.HostPort(peer.Listeners[0]))
		}
		if peer.ID == node.ID() {
			m.Status = r.report()
			continue
		}
		wg.Go(func() { m.Err = node.Call(ctx, peer.Name, methodRotation, &struct{}{}, &m.Status) })
	}
	wg.Wait()
	return members, nil
}

// HasOldPassword implements [rotation.Node].
func (r *rotator) HasOldPassword(s rotation.Secrets) bool {
	if !r.b.node.Ready.Load() {
		return true
	}
	image := r.b.node.Image.Load()
	return image.DecoySeed() != s.Seed && hasBundleUser(image, s)
}

// hasBundleUser reports whether a bundle created the cluster's first user. It did not if the
// cluster had users before it was secured; a rotation then changes no user.
func hasBundleUser(image *metafsm.Image, s rotation.Secrets) bool {
	return image.FirstUser() != "" || image.DecoySeed() == s.Seed || slices.Contains(s.FormerSeeds, image.DecoySeed())
}

// SetPassword implements [rotation.Node].
func (r *rotator) SetPassword(ctx context.Context, s rotation.Secrets, members []int32) error {
	cmd := &metafsm.RotateSecrets{Set: s.FirstUser, Seed: s.Seed, Former: r.b.node.Image.Load().DecoySeed(), Members: members}
	if _, err := r.b.node.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("replace the first user's password: %w", err)
	}
	return nil
}

// CloseFirstUser implements [rotation.Node].
func (r *rotator) CloseFirstUser(s rotation.Secrets) {
	r.b.servers.admin.CloseConnections()
	for _, server := range r.b.servers.kafka {
		server.CloseUser(s.FirstUser[0].User, errOldPassword)
	}
}

// bundleForInvited returns the bundle for an invitation. There is none during a rotation: the old
// bundle is worthless, and the old password must not obtain the new one.
func (b *Broker) bundleForInvited() (metafsm.Secret, error) {
	r := b.net.rotator.Load()
	if r == nil {
		return b.cfg.Bundle, nil
	}
	s := b.cfg.Rotation.Secrets() // before the state, so that a successor is never returned early
	if b.cfg.Rotation.State().Phase != rotation.None || len(s.FormerSeeds) > 0 && r.HasOldPassword(s) {
		return "", &adminapi.Refusal{Reason: "the cluster's bundle is being rotated: invite nodes when 'chronik secure rotate' has finished"}
	}
	return s.Bundle, nil
}

// rotationStatus is admin.Options.Rotation.
func (b *Broker) rotationStatus(ctx context.Context) (*adminapi.Rotation, error) {
	if b.cfg.Rotation == nil {
		return nil, &adminapi.Refusal{Reason: "this node was not secured by --secure or --secure-bundle, so it has no bundle to rotate"}
	}
	r := b.net.rotator.Load()
	if r == nil {
		return nil, errors.New("the node is starting")
	}
	members, err := r.Members(ctx)
	if err != nil {
		return nil, err
	}
	out := &adminapi.Rotation{FirstUser: hasBundleUser(b.node.Image.Load(), b.cfg.Rotation.Secrets())}
	for _, m := range members {
		n := adminapi.RotationNode{
			ID: m.ID, Label: cmp.Or(m.Label, strconv.Itoa(int(m.ID))), Bundle: m.Status.Bundle, Next: m.Status.Next,
			Phase: m.Status.Phase.String(), Problem: m.Status.Problem, NotRotated: m.Status.NotRotated,
		}
		if m.Err != nil {
			n.Phase, n.Problem = adminapi.PhaseUnknown, m.Err.Error()
		}
		out.Nodes = append(out.Nodes, n)
	}
	return out, nil
}

// rotationWeaknesses reports an unfinished rotation, or a rejected bundle, to the doctor.
func (b *Broker) rotationWeaknesses() []doctor.Weakness {
	r := b.net.rotator.Load()
	if r == nil {
		return nil
	}
	s := r.Status()
	w := doctor.Weakness{Subject: "bundle rotation", Advice: "run 'chronik secure rotate' again: it names the nodes that it waits for"}
	switch {
	case s.Phase != rotation.None:
		w.Problem = "a rotation of the bundle is unfinished (phase " + s.Phase.String() + "): old secrets still authenticate"
		if s.Problem != "" {
			w.Problem += "; " + s.Problem
		}
	case s.Problem != "":
		w.Problem, w.Advice = "a delivered bundle is not in use: "+s.Problem, "deliver the bundle that 'chronik secure rotate' wrote, or delete the file"
	default:
		return nil
	}
	return []doctor.Weakness{w}
}
