package link

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"chronik/cluster/raft"
)

// Reasons for frames that are not sent.
type dropReason uint8

const (
	dropNoConnection dropReason = iota
	dropFull                    // the lane's window
	dropUnclustered             // no common cluster yet
	dropTooLarge
	dropLost // queued when the connection ended
	dropReasons
)

var dropNames = [dropReasons]string{"no_connection", "window_full", "unclustered", "too_large", "connection_lost"}

// metrics of all links of a node.
type metrics struct {
	sentFrames, sentBytes, recvFrames, recvBytes, connects, drops *prometheus.CounterVec
	refused                                                       prometheus.Counter
	up                                                            *prometheus.GaugeVec
	rtt                                                           *prometheus.HistogramVec

	mu    sync.Mutex // guards peers
	peers map[string]*peerMetrics
}

// peerMetrics are those of one peer; looking them up costs nothing.
type peerMetrics struct {
	users int // the link and connections of the peer; guarded by metrics.mu
	lanes [raft.Lanes]laneMetrics
	up    prometheus.Gauge
	rtt   prometheus.Observer
}

type laneMetrics struct {
	sentFrames, sentBytes, recvFrames, recvBytes, connects prometheus.Counter
	drops                                                  [dropReasons]prometheus.Counter
}

func (m *laneMetrics) dropped(r dropReason) prometheus.Counter { return m.drops[r] }

func (m *laneMetrics) received(bytes int) {
	m.recvFrames.Inc()
	m.recvBytes.Add(float64(bytes + frameHeadBytes))
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "chronik", Subsystem: "link", Name: name, Help: help}, labels)
	}
	m := &metrics{
		sentFrames: counter("sent_frames_total", "Frames queued for a peer.", "peer", "lane"),
		sentBytes:  counter("sent_bytes_total", "Bytes queued for a peer.", "peer", "lane"),
		recvFrames: counter("received_frames_total", "Frames received from a peer.", "peer", "lane"),
		recvBytes:  counter("received_bytes_total", "Bytes received from a peer.", "peer", "lane"),
		connects:   counter("connects_total", "Connections established to a peer.", "peer", "lane"),
		drops:      counter("dropped_frames_total", "Frames dropped instead of being sent to a peer, by reason.", "peer", "lane", "reason"),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "link", Name: "refused_connections_total", Help: "Peer connections rejected during the handshake.",
		}),
		up: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Namespace: "chronik", Subsystem: "link", Name: "up", Help: "1 if the peer is reachable, otherwise 0.",
		}, []string{"peer"}),
		rtt: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "chronik", Subsystem: "link", Name: "rtt_seconds", Help: "Round-trip time of heartbeats to a peer.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 3, 9),
		}, []string{"peer"}),
		peers: make(map[string]*peerMetrics),
	}
	if reg == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{
		m.sentFrames, m.sentBytes, m.recvFrames, m.recvBytes, m.connects, m.drops, m.refused, m.up, m.rtt,
	} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// peer returns a peer's metrics, which are there until each caller has called release.
func (m *metrics) peer(name string) *peerMetrics {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[name]; p != nil {
		p.users++
		return p
	}
	p := &peerMetrics{users: 1, up: m.up.WithLabelValues(name), rtt: m.rtt.WithLabelValues(name)}
	for i := range p.lanes {
		lane := raft.Lane(i).String()
		p.lanes[i] = laneMetrics{
			sentFrames: m.sentFrames.WithLabelValues(name, lane), sentBytes: m.sentBytes.WithLabelValues(name, lane),
			recvFrames: m.recvFrames.WithLabelValues(name, lane), recvBytes: m.recvBytes.WithLabelValues(name, lane),
			connects: m.connects.WithLabelValues(name, lane),
		}
		for r := range dropReasons {
			p.lanes[i].drops[r] = m.drops.WithLabelValues(name, lane, dropNames[r])
		}
	}
	m.peers[name] = p
	return p
}

// release removes the metrics of a peer that is no longer used, so that a node that has left
// permanently is not reported as down.
func (m *metrics) release(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[name]
	if p.users--; p.users > 0 {
		return
	}
	delete(m.peers, name)
	labels := prometheus.Labels{"peer": name}
	for _, v := range []*prometheus.CounterVec{m.sentFrames, m.sentBytes, m.recvFrames, m.recvBytes, m.connects, m.drops} {
		v.DeletePartialMatch(labels)
	}
	m.up.DeletePartialMatch(labels)
	m.rtt.DeletePartialMatch(labels)
}
