package transactions

import (
	"context"
	"sync"
	"time"

	"chronik/actors/coordinators/host"
	"chronik/cluster/metafsm"
)

// ProducerIDs issues producer IDs from blocks that the metadata shard allocates. One block is
// always fetched ahead: Java producers wait for an ID indefinitely, regardless of
// delivery.timeout.ms, and the metadata shard may have no quorum when they ask. IDs left over at
// shutdown are never issued.
type ProducerIDs struct {
	n *host.Node

	mu       sync.Mutex // guards the fields below; held only briefly
	blocks   []idBlock
	fetching chan struct{} // closed when the block in flight arrives; nil if there is none
}

// idBlock is the range of IDs [next, end).
type idBlock struct{ next, end int64 }

// start begins fetching the first block.
func (p *ProducerIDs) start(n *host.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.n = n
	p.refill()
}

// Next implements handlers.ProducerIDs.
func (p *ProducerIDs) Next(ctx context.Context) (int64, error) {
	for {
		id, wait := p.take()
		if wait == nil {
			return id, nil
		}
		if err := p.n.Work.Await(ctx, wait); err != nil {
			return 0, err
		}
	}
}

// take returns an ID or, if none is left, a channel that is closed when more arrive.
func (p *ProducerIDs) take() (id int64, wait <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.blocks) < 2 {
		p.refill()
	}
	if len(p.blocks) == 0 {
		return 0, p.fetching
	}
	first := &p.blocks[0]
	id = first.next
	if first.next++; first.next == first.end {
		p.blocks = p.blocks[1:]
	}
	return id, nil
}

// refill fetches a block unless one is in flight. The caller holds mu.
func (p *ProducerIDs) refill() {
	if p.fetching != nil {
		return
	}
	fetched := make(chan struct{})
	p.fetching = fetched
	p.n.Work.Go("producer ids", func() {
		block, ok := p.fetch()
		if !ok {
			return // the node is stopping
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.blocks = append(p.blocks, block)
		p.fetching = nil
		close(fetched)
	})
}

// The timeout of an attempt to fetch a block, and the pause before the next attempt.
const idFetchTimeout, idFetchPause = time.Second, time.Second

// fetch allocates a block. It retries until it succeeds or the node stops.
func (p *ProducerIDs) fetch() (idBlock, bool) {
	for {
		ctx, cancel := p.n.Work.Within(p.n.Living, idFetchTimeout)
		res, err := p.n.Propose(ctx, &metafsm.AllocateProducerIDs{
			Broker: p.n.ID(), BootEpoch: p.n.BootEpoch, Count: metafsm.ProducerIDBlock,
		})
		cancel()
		if err == nil && res.Count > 0 {
			return idBlock{res.FirstID, res.FirstID + int64(res.Count)}, true
		}
		if p.n.Pause(p.n.Living, idFetchPause) != nil {
			return idBlock{}, false
		}
	}
}
