package rotation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// model is a cluster whose nodes fail at random.
type model struct {
	t           *testing.T
	rng         *rand.Rand
	nodes       []*modelNode
	faulty      bool
	newPassword bool
}

var errInjected = errors.New("injected failure")

func (m *model) fault() error {
	if m.faulty && m.rng.IntN(5) == 0 {
		return errInjected
	}
	return nil
}

// modelNode is the Store and the Node of one member.
type modelNode struct {
	*model
	rotator          *Rotator
	delivered        bool
	durable, applied State
	obstacle         error
	oldSessions      bool // the old password has open connections
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	for range 3 {
		n := &modelNode{model: m, durable: State{Bundle: "old"}}
		n.restart()
		m.nodes = append(m.nodes, n)
	}
	return m
}

func (n *modelNode) restart() {
	n.applied, n.oldSessions, n.rotator = n.durable, !n.newPassword, New(n, n)
}

func (n *modelNode) State() State           { return n.durable }
func (*modelNode) Secrets() Secrets         { return Secrets{} }
func (n *modelNode) Sync() error            { return n.fault() }
func (n *modelNode) Obstacle() error        { return n.obstacle }
func (n *modelNode) CloseFirstUser(Secrets) { n.oldSessions = false }

func (n *modelNode) HasOldPassword(Secrets) bool { return !n.newPassword || n.fault() != nil }

func (n *modelNode) Accept() error {
	if n.delivered && n.durable == (State{Bundle: "old"}) {
		n.durable = State{"old", "new", TrustBoth}
	}
	return nil
}

func (n *modelNode) Advance() error {
	if err := n.fault(); err != nil {
		return err
	}
	if n.durable.Phase++; n.durable.Phase > DropOld {
		n.durable = State{Bundle: "new"}
	}
	return n.fault()
}

func (n *modelNode) Apply(s State) error {
	err := n.fault()
	if err == nil {
		n.applied = s
	}
	return err
}

func (n *modelNode) Members(context.Context) (all []Member, err error) {
	for _, peer := range n.nodes {
		all = append(all, Member{Status: peer.rotator.Status(), Err: n.fault()})
	}
	return all, n.fault()
}

func (n *modelNode) SetPassword(context.Context, Secrets, []int32) error {
	for _, peer := range n.nodes {
		require.NotContains(n.t, peer.trusts(), "old", "the new password is replicated while a node trusts the old CA")
	}
	n.newPassword = n.newPassword || n.fault() == nil
	return n.fault()
}

// trusts returns the bundles that the node accepts. It presents the first.
func (n *modelNode) trusts() []string {
	s := n.applied
	return [][]string{None: {s.Bundle}, TrustBoth: {s.Bundle, s.Next}, UseNew: {s.Next, s.Bundle}, DropOld: {s.Next}}[s.Phase]
}

// run takes random steps and checks that all nodes can authenticate each other after each.
func (m *model) run(steps int) {
	for range steps {
		n := m.nodes[m.rng.IntN(len(m.nodes))]
		if m.fault() != nil {
			n.restart()
		}
		n.rotator.Step(m.t.Context())
		for _, a := range m.nodes {
			for _, b := range m.nodes {
				require.True(m.t, slices.Contains(a.trusts(), b.trusts()[0]), "%v rejects %v", a.applied, b.applied)
			}
			if a.rotator.Status().Bundle == "new" {
				require.True(m.t, m.newPassword && !a.oldSessions, "a node has finished while the old password works")
			}
		}
	}
}

// Goal: with failures and restarts at any step, nodes never reject each other, the password changes
// only after the old CA is gone, and the rotation ends once every node has the bundle.
func TestRotationSurvivesFailures(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		m := newModel(t, seed)
		m.faulty = true
		for _, n := range m.nodes {
			for _, other := range m.nodes {
				require.LessOrEqual(t, other.durable.Phase, TrustBoth, "a node still lacks the bundle")
			}
			n.delivered = true
			m.run(60)
		}
		m.faulty = false
		m.run(200)
		for _, n := range m.nodes {
			require.Equal(t, Status{State: State{Bundle: "new"}}, n.rotator.Status(), "seed %d", seed)
		}
	}
}

// Goal: a node with an obstacle reports it, and no node drops the old CA meanwhile.
func TestObstacleStopsRotation(t *testing.T) {
	t.Parallel()
	m := newModel(t, 1)
	for _, n := range m.nodes {
		n.delivered = true
	}
	m.nodes[0].obstacle = errInjected
	m.run(100)
	require.Equal(t, Status{State: State{"old", "new", TrustBoth}, Problem: errInjected.Error()}, m.nodes[0].rotator.Status())
	require.Equal(t, UseNew, m.nodes[1].durable.Phase)
}
