package broker

import (
	"errors"
	"strconv"
	"sync/atomic"

	"chronik/actors/chaos"
	"chronik/actors/peers/link"
	"chronik/actors/runtime"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/httpapi/admin"
	"chronik/wal/vfs"
)

// seams are where a node can be broken on purpose. Without Config.Chaos all of
// them are nil, and nothing is in the way of anything.
type seams struct {
	links *link.Faults
	disk  *vfs.Fault
	conns *conn.Faults
	clock *chaos.Clock
	agent atomic.Pointer[chaos.Client]
}

// openSeams puts the seams in place, before the first file is opened.
func (b *Broker) openSeams() {
	if !b.cfg.Chaos {
		return
	}
	b.log.Warn().Msg("chaos: this node lets itself be broken by whoever reaches its admin address")
	b.chaos.links, b.chaos.conns, b.chaos.clock = link.NewFaults(0), new(conn.Faults), chaos.NewClock()
	b.chaos.disk = vfs.NewFault(b.cfg.FS)
	b.cfg.FS = b.chaos.disk
}

// startChaos starts the agent, if the node has one.
func (b *Broker) startChaos() error {
	if !b.cfg.Chaos {
		return nil
	}
	agent, err := chaos.Start(b.node.System, chaos.Parts{
		Links: b.chaos.links, Peer: b.peerName, Disk: b.chaos.disk, DataDir: b.cfg.DataDir,
		Connections: b.chaos.conns, Credits: b.allCredits, Process: b.cfg.ChaosProcess, Clock: b.chaos.clock,
	}, b.registry)
	if err != nil {
		return err
	}
	b.chaos.agent.Store(agent)
	return nil
}

// errAgentStarting is answered while a start has not got to the agent.
var errAgentStarting = errors.New("the node is starting: it cannot be broken yet")

// chaosAgent returns the node's agent for the admin API.
func (b *Broker) chaosAgent() (admin.Chaos, error) {
	if !b.cfg.Chaos {
		return nil, admin.ErrChaosForbidden
	}
	if agent := b.chaos.agent.Load(); agent != nil {
		return agent, nil
	}
	return nil, errAgentStarting
}

// peerName returns the node name of a broker id in digits or of a node name,
// empty if there is no such other node.
func (b *Broker) peerName(peer string) string {
	name := ""
	if id, err := strconv.ParseInt(peer, 10, 32); err == nil {
		if image := b.node.Image.Load(); image != nil {
			if other := image.Broker(int32(id)); other != nil {
				name = other.Name
			}
		}
	} else if _, known := b.net.discovery.View().Find(peer); known {
		name = peer
	}
	if name == b.node.Name {
		return ""
	}
	return name
}

// allCredits returns the credits that bound what is in flight.
func (b *Broker) allCredits() []*runtime.Credits {
	var all []*runtime.Credits
	if budget := b.servers.budget; budget != nil && b.node.Ready.Load() {
		all = append(all, budget.Credits()...)
	}
	if links := b.net.links.Load(); links != nil {
		all = append(all, links.Credits())
	}
	return all
}
