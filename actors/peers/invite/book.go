package invite

import (
	"crypto/rand"
	"fmt"
	"maps"
	"sync"
	"time"

	"chronik/actors/peers/link"
)

// openMax bounds the invitations that wait for their nodes.
const openMax = 1000

// Book has the invitations that a node has made and that nobody has used. It is in memory alone.
// The zero value is ready for use, by any goroutine.
type Book struct {
	mu   sync.Mutex
	open map[link.Ticket]invitation
}

type invitation struct {
	sealed []byte
	end    time.Time
}

// Issue makes a token that stands for gift for some time. links and gossip are the node's addresses.
func (b *Book) Issue(links, gossip string, gift []byte, now time.Time, life time.Duration) (*Token, error) {
	t := &Token{Links: links, Gossip: gossip}
	rand.Read(t.secret[:])
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.open, func(_ link.Ticket, i invitation) bool { return now.After(i.end) })
	if len(b.open) >= openMax {
		return nil, fmt.Errorf("this node already has %d unused invitations; wait until some expire", openMax)
	}
	if b.open == nil {
		b.open = make(map[link.Ticket]invitation)
	}
	b.open[t.name()] = invitation{t.cipher().Seal(nil, nil, gift, nil), now.Add(life)}
	return t, nil
}

// Clear cancels all invitations.
func (b *Book) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.open)
}

// Take returns the answer for who names an invitation, and forgets that. It is nil if there is none.
func (b *Book) Take(name link.Ticket, now time.Time) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	i, ok := b.open[name]
	delete(b.open, name)
	if !ok || now.After(i.end) {
		return nil
	}
	return i.sealed
}
