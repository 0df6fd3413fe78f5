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

// seams are the node's fault injection points. Without Config.Chaos they are all nil and cost
// nothing.
type seams struct {
	links *link.Faults
	disk  *vfs.Fault
	conns *conn.Faults
	clock *chaos.Clock
	agent atomic.Pointer[chaos.Client]
}

// openSeams installs the injection points. It must run before the first file is opened.
func (b *Broker) openSeams() {
	if !b.cfg.Chaos {
		return
	}
	b.log.Warn().Msg("chaos: fault injection is enabled on the admin API")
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

// errAgentStarting is returned until startup has started the agent.
var errAgentStarting = errors.New("the node is starting: fault injection is not available yet")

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

// peerName resolves a broker ID or node name to the name of another node, or to "" if there is
// none.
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
