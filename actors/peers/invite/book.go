package invite

import (
	"crypto/rand"
	"fmt"
	"maps"
	"sync"
	"time"

	"chronik/actors/peers/link"
)

// openMax limits the number of unused invitations.
const openMax = 1000

// Book holds, in memory only, the unused invitations that a node has issued. The zero value is
// ready for use and goroutine-safe.
type Book struct {
	mu   sync.Mutex
	open map[link.Ticket]invitation
}

type invitation struct {
	sealed []byte
	end    time.Time
}

// Issue returns a token that can be redeemed for gift during life. links and gossip are this node's
// addresses.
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

// Take removes an invitation and returns its encrypted payload, or nil if it is unknown or has
// expired.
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
