package pki

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"chronik/actors/peers/rotation"
	"chronik/cluster/metafsm"
)

var _ rotation.Store = (*Node)(nil)

// ErrReplaced rejects a bundle that a rotation has replaced.
var ErrReplaced = errors.New("a rotation has replaced this bundle")

// progress is the content of rotationFile. It has its own copy of the successor, so that the
// bundle and the phase change in one atomic write.
type progress struct {
	Phase  rotation.Phase `json:"phase"`
	Bundle string         `json:"bundle"`
}

func parseProgress(raw []byte) (*Bundle, rotation.Phase, error) {
	var p progress
	if json.Unmarshal(raw, &p) != nil || p.Phase < rotation.TrustBoth || p.Phase > rotation.DropOld {
		return nil, rotation.None, errors.New("the file is corrupt")
	}
	next, err := Parse([]byte(p.Bundle))
	return next, p.Phase, err
}

// readRotation restores a rotation in progress. A corrupt file is an error: ignoring it would
// make the node trust the old CA again.
func (n *Node) readRotation() error {
	path := filepath.Join(n.dir, rotationFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	next, phase, err := parseProgress(raw)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w; copy it from another node, or, if the others have finished the rotation, delete it and copy their %s", path, err, bundleFile)
	case next.Succeeds(n.bundle):
		n.next, n.phase = next, phase
	case next.Fingerprint() != n.bundle.Fingerprint(): // equal after a crash in the last step
		return fmt.Errorf("%s does not belong to the %s beside it: restore both from the same node", path, bundleFile)
	}
	return nil
}

// trusted returns the bundles whose CA and gossip key the node accepts. It uses the first one.
func (n *Node) trusted() []*Bundle {
	switch n.phase {
	case rotation.TrustBoth:
		return []*Bundle{n.bundle, n.next}
	case rotation.UseNew:
		return []*Bundle{n.next, n.bundle}
	case rotation.DropOld:
		return []*Bundle{n.next}
	default:
		return []*Bundle{n.bundle}
	}
}

// State implements [rotation.Store].
func (n *Node) State() rotation.State {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := rotation.State{Bundle: n.bundle.Fingerprint(), Phase: n.phase}
	if n.next != nil {
		s.Next = n.next.Fingerprint()
	}
	return s
}

// Secrets implements [rotation.Store].
func (n *Node) Secrets() rotation.Secrets {
	n.mu.Lock()
	defer n.mu.Unlock()
	b := n.bundle
	if n.next != nil {
		b = n.next
	}
	raw, _ := b.Encode() // it was encoded when it was stored
	s := rotation.Secrets{Bundle: metafsm.Secret(raw), FirstUser: b.FirstUser(), Seed: b.FirstUserSeed()}
	for _, f := range b.rest.Former {
		s.FormerSeeds = append(s.FormerSeeds, metafsm.Secret(f.Seed))
	}
	return s
}

// Check returns the error with which Offer would reject a bundle.
func (n *Node) Check(b *Bundle) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err := n.begins(b)
	return err
}

// begins reports whether b begins a rotation. A successor may replace another one until the node
// uses it.
func (n *Node) begins(b *Bundle) (bool, error) {
	switch id := b.Fingerprint(); {
	case id == n.bundle.Fingerprint(), n.next != nil && id == n.next.Fingerprint():
		return false, nil
	case n.bundle.replaces(b):
		return false, ErrReplaced
	case n.phase > rotation.TrustBoth:
		return false, fmt.Errorf("the node is in a rotation to another bundle (%s), which must finish first", n.next.Fingerprint())
	case !b.Succeeds(n.bundle):
		return false, fmt.Errorf("this is neither the node's bundle nor its successor; generate one with 'chronik secure rotate --bundle %s'", PathsIn(n.dir).Bundle)
	}
	return true, nil
}

// Offer begins a rotation if b is the successor of the node's bundle. A bundle that the node
// already has changes nothing, and any other is an error. Call Sync afterwards.
func (n *Node) Offer(b *Bundle) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if begins, err := n.begins(b); !begins {
		return err
	}
	return n.enter(b, rotation.TrustBoth)
}

// Accept implements [rotation.Store]. It offers the delivered file, and deletes it on success.
func (n *Node) Accept() error {
	path := PathsIn(n.dir).Delivery
	b, err := Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := n.Offer(b); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.Remove(path)
}

// Advance implements [rotation.Store].
func (n *Node) Advance() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch n.phase {
	case rotation.None:
		return errors.New("no rotation is in progress")
	case rotation.TrustBoth, rotation.UseNew:
		return n.enter(n.next, n.phase+1)
	default:
		if err := n.next.Write(PathsIn(n.dir).Bundle); err != nil {
			return err
		}
		n.bundle, n.next, n.phase = n.next, nil, rotation.None
		return os.Remove(filepath.Join(n.dir, rotationFile))
	}
}

func (n *Node) enter(next *Bundle, phase rotation.Phase) error {
	raw, err := next.Encode()
	if err != nil {
		return err
	}
	if raw, err = json.Marshal(progress{phase, string(raw)}); err != nil {
		return err
	}
	if err := Write(filepath.Join(n.dir, rotationFile), raw); err != nil {
		return err
	}
	n.next, n.phase = next, phase
	return nil
}
