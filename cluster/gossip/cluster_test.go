package gossip

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// patience is how long a test waits for a condition on a loaded machine.
const patience = tier.Timeout

// quick is a profile that does all but declare somebody gone, who may be busy.
func quick() Profile {
	return Profile{
		ProbeInterval: 200 * time.Millisecond, ProbeTimeout: 100 * time.Millisecond,
		SuspicionMult: 200, SuspicionMaxMult: 2,
		GossipInterval: 20 * time.Millisecond, PushPullInterval: 500 * time.Millisecond,
		TCPTimeout: 2 * time.Second, GossipToTheDead: 2 * time.Second,
		ReclaimAfter: 200 * time.Millisecond, ConfirmTimeout: 20 * time.Second,
	}
}

// suspicious has a node notice within about a second who is gone.
func suspicious(o *Options) { o.Profile.SuspicionMult = 2 }

// peer is a real node on loopback and what it has reported.
type peer struct {
	*Gossip
	t      *testing.T
	faults *Faults

	mu     sync.Mutex
	events []Event
	logged strings.Builder
}

func (p *peer) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.logged.Write(b)
}

func open(t *testing.T, self Node, change func(*Options)) *peer {
	t.Helper()
	p := &peer{t: t, faults: &Faults{}}
	if self.BootEpoch == 0 {
		self.BootEpoch = 1
	}
	opts := Options{
		BindAddr: "127.0.0.1:0", Self: self, Profile: quick(), Faults: p.faults, Logger: zerolog.New(p),
		Events: func(e Event) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.events = append(p.events, e)
		},
	}
	if change != nil {
		change(&opts)
	}
	g, err := Open(opts)
	require.NoError(t, err)
	p.Gossip = g
	t.Cleanup(func() { require.NoError(t, g.Shutdown()) })
	return p
}

func (p *peer) join(others ...*peer) {
	p.t.Helper()
	n, err := p.Join(p.t.Context(), addrs(others))
	require.NoError(p.t, err)
	require.Equal(p.t, len(others), n)
}

func addrs(peers []*peer) []string {
	out := make([]string, len(peers))
	for i, p := range peers {
		out[i] = p.Addr()
	}
	return out
}

// until waits for a condition.
func until(t *testing.T, what string, cond func() bool) {
	t.Helper()
	require.Eventually(t, cond, patience, 5*time.Millisecond, what)
}

func (p *peer) sees(name string) (Member, bool) {
	members, _ := p.Members()
	for _, m := range members {
		if m.Name == name {
			return m, true
		}
	}
	return Member{}, false
}

func find[E Event](p *peer, match func(E) bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.events {
		if e, ok := e.(E); ok && match(e) {
			return true
		}
	}
	return false
}

func everybodySeesEverybody(t *testing.T, peers ...*peer) {
	t.Helper()
	until(t, "everybody sees everybody", func() bool {
		for _, p := range peers {
			members, _ := p.Members()
			if len(members) != len(peers)-1 {
				return false
			}
		}
		return true
	})
}

// TestThreeNodesMeet: every node learns all facts of every other one, also of
// those it did not join itself, and its events add up to its list.
func TestThreeNodesMeet(t *testing.T) {
	var peers []*peer
	for i := range 3 {
		peers = append(peers, open(t, Node{
			Name: fmt.Sprintf("n%d", i), NodeID: int32(i), Version: "test", Rack: fmt.Sprintf("r%d", i),
			KafkaAddr: "127.0.0.1:9092", RaftAddr: fmt.Sprintf("127.0.0.1:%d", 9094+i), AdminAddr: "localhost:8080",
			Health: HealthReady, Expect: 3,
		}, nil))
	}
	peers[1].join(peers[0])
	peers[2].join(peers[0])
	everybodySeesEverybody(t, peers...)
	for _, p := range peers {
		for _, q := range peers {
			if p == q {
				continue
			}
			m, _ := p.sees(q.Self().Name)
			require.Equal(t, Member{Node: q.Self(), Addr: q.Addr()}, m)
		}
		members, last := p.Members()
		p.mu.Lock()
		replayed := map[string]Member{}
		for _, e := range p.events {
			switch e := e.(type) {
			case *Seen:
				replayed[e.Member.Name] = e.Member
			case *Changed:
				replayed[e.Member.Name] = e.Member
			case *Gone:
				delete(replayed, e.Member.Name)
			}
		}
		p.mu.Unlock()
		require.GreaterOrEqual(t, last, uint64(2))
		require.Len(t, replayed, len(members))
	}
}
