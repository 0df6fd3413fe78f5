package quota

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"chronik/cluster/quota"
)

const (
	// window is the time that [Throttling.Share] covers.
	window = time.Minute
	// slotTime is the resolution of the window.
	slotTime = 2 * time.Second
	// slots cover the window and a pause that has just begun.
	slots = int((window+PauseMax)/slotTime) + 2
	// clientsMax bounds the throttled clients that are remembered, at less than 1 KiB each.
	clientsMax = 4096
	// nameBytesMax is how much of a user name or client id is remembered.
	nameBytesMax = 256
)

// Throttling describes a client that this node has throttled within the last minute.
type Throttling struct {
	User, ClientID string // at most 256 bytes of each
	Address        string // instead of them, for quota.ConnectionCreationRate
	Key            quota.Key
	Entity         quota.Entity // whose quota applies
	Limit          float64
	// Share is the part of the last minute, from 0 to 1, in which at least one of the client's
	// connections was throttled.
	Share float64
	// Since is when the throttling began. A minute without any restarts it.
	Since time.Time
}

// history remembers when clients were throttled.
type history struct {
	mu      sync.Mutex // guards the rest; only throttled requests take it
	clients map[client]*pauses
	swept   time.Duration
}

type client struct {
	user, id, address string
	key               quota.Key
}

// pauses is the union of a client's pauses.
type pauses struct {
	entry        *quota.Entry
	since, until time.Duration
	micros       [slots]int32 // by slot number modulo slots, up to the slot of until
}

func cut(name string) string { return name[:min(len(name), nameBytesMax)] }

// note records a pause of at most PauseMax that begins now.
func (h *history) note(c *Meter, key quota.Key, pause time.Duration) {
	who := client{cut(c.names[quota.User]), cut(c.names[quota.ClientID]), c.names[quota.IP], key}
	h.mu.Lock()
	defer h.mu.Unlock()
	now := c.m.now()
	h.sweep(now)
	p := h.clients[who]
	if p == nil {
		if len(h.clients) >= clientsMax {
			return
		}
		if h.clients == nil {
			h.clients = make(map[client]*pauses)
		}
		p = &pauses{since: now, until: now}
		h.clients[client{strings.Clone(who.user), strings.Clone(who.id), who.address, key}] = p
	}
	p.entry = c.entries[key]
	p.add(now, now+pause)
}

func (h *history) sweep(now time.Duration) {
	if now-h.swept >= sweepEvery {
		h.swept = now
		maps.DeleteFunc(h.clients, func(_ client, p *pauses) bool { return now-p.until > window })
	}
}

func (p *pauses) add(from, to time.Duration) {
	for slot := int(p.until/slotTime) + 1; slot <= int(to/slotTime); slot++ {
		p.micros[slot%slots] = 0
	}
	for from = max(from, p.until); from < to; {
		end := min(to, from.Truncate(slotTime)+slotTime)
		p.micros[int(from/slotTime)%slots] += int32((end - from).Microseconds()) //nolint:gosec // at most slotTime
		from = end
	}
	p.until = max(p.until, to)
}

func (p *pauses) share(now time.Duration) float64 {
	from := now.Truncate(slotTime) - window
	total := min(now-p.until, 0) // the rest of the current pause does not count yet
	for slot := int(max(from, 0) / slotTime); slot <= int(p.until/slotTime); slot++ {
		total += time.Duration(p.micros[slot%slots]) * time.Microsecond
	}
	return min(max(float64(total)/float64(now-from), 0), 1)
}

// Throttled returns the clients that were throttled within the last minute by a quota that still
// applies to them, the most throttled first.
func (m *Manager) Throttled() (out []Throttling) {
	h, index := &m.history, m.opts.Index()
	h.mu.Lock()
	now := m.now()
	h.sweep(now)
	for who, p := range h.clients {
		match := index.ForClient(who.user, who.id)[who.key]
		if who.address != "" {
			match = index.ForAddress(who.address)
		} else if max(len(who.user), len(who.id)) == nameBytesMax { // the name may be cut
			match = index.Get(p.entry.Entity)
		}
		if match == nil || match.Entity != p.entry.Entity || match.Limits[who.key] != p.entry.Limits[who.key] {
			delete(h.clients, who)
			continue
		}
		out = append(out, Throttling{who.user, who.id, who.address, who.key, match.Entity, match.Limits[who.key], p.share(now), m.start.Add(p.since)})
	}
	h.mu.Unlock()
	slices.SortFunc(out, func(a, b Throttling) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.User, b.User), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Key, b.Key))
	})
	return out
}
