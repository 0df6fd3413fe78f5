package why

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/groupfsm"
	"chronik/protocol/adminapi"
)

// overtaken reports committed offsets below the log start.
func (a *analysis) overtaken() *cause {
	parts := a.where(func(p *progress) bool {
		// A gap of one offset is usually a transaction marker, which not all clients commit.
		return p.committed && p.offset+1 < p.Log.Start && !slices.ContainsFunc(p.fetches, func(n *Fetch) bool {
			return n.Open && n.From <= p.offset && n.Next >= p.Log.Start // read, and not yet committed
		})
	})
	if len(parts) == 0 {
		return nil
	}
	c, lost := retention(parts), int64(0)
	for _, p := range parts {
		lost += p.Log.Start - p.offset
		c.add("%s: the committed offset is %d, but the log starts at %d", p, p.offset, p.Log.Start)
	}
	c.summary = fmt.Sprintf("up to %s of %s were deleted before the group read them", count(lost, "record"), partitions(parts))
	c.next = fmt.Sprintf("a consumer now follows its auto.offset.reset; to continue at the oldest record, stop the group and run: chronik group reset %s --topic %s --from-beginning",
		arg(a.g.Group), arg(parts[0].Topic))
	return c
}

// skippedRecords reports consumers that fetched below the log start and have reset their offset since.
func (a *analysis) skippedRecords() *cause {
	var parts []*progress
	var evidence []string
	for _, p := range a.parts {
		i := slices.IndexFunc(p.fetches, func(n *Fetch) bool { return n.Overtaken != nil && n.Overtaken.Offset+1 < n.Overtaken.Start })
		if i < 0 || p.committed && p.offset+1 < p.Log.Start {
			continue
		}
		n, o := p.fetches[i], p.fetches[i].Overtaken
		text := fmt.Sprintf("%v ago, %v fetched offset %d of %s when the log started at %d, and skipped at least %s",
			round(millis(o.AgeMs)), n.Client, o.Offset, p, o.Start, count(o.Start-o.Offset, "offset"))
		if slices.ContainsFunc(p.fetches, func(m *Fetch) bool {
			return m != n && m.Open && m.Client == n.Client && m.Overtaken == nil && m.From <= o.Offset && m.Next >= o.Start
		}) {
			a.noteOn(p, "%s; another connection with the same client id read them, so it may belong to another group", text)
			continue
		}
		parts, evidence = append(parts, p), append(evidence, text)
	}
	if len(parts) == 0 {
		return nil
	}
	c := retention(parts)
	c.summary, c.evidence = fmt.Sprintf("records of %s were deleted before the group read them", partitions(parts)), append(c.evidence, evidence...)
	c.next = "the records are lost unless a backup has them; raise the topic's retention, or add consumers so that the group keeps up"
	return c
}

func retention(parts []*progress) *cause {
	c := &cause{kind: adminapi.CauseRetention, parts: parts}
	p := parts[0]
	c.add("topic %s has retention.ms=%d and retention.bytes=%d; DeleteRecords also moves the log start", p.Topic, p.RetentionMs, p.RetentionBytes)
	return c
}

// openTransaction reports transactions at whose first offset a read_committed consumer waits.
func (a *analysis) openTransaction() *cause {
	c := &cause{kind: adminapi.CauseOpenTransaction}
	for _, p := range a.parts {
		txn, fetches := p.Log.Txn, p.ownersFetches()
		i := slices.IndexFunc(fetches, func(n *Fetch) bool { return n.Committed && n.Next >= p.Log.Stable })
		if txn == nil || i < 0 || p.offset > p.Log.Stable && !p.isStalled() {
			continue
		}
		name, age := fmt.Sprintf("producer %d", txn.Producer), millis(txn.AgeMs)
		if txn.ID != "" {
			name = fmt.Sprintf("transactional id %q (%s)", a.name(kmsg.ACLResourceTypeTransactionalId, txn.ID), name)
		}
		if age < patience || p.committed && p.still < patience/3 {
			if age >= patience/6 {
				a.noteOn(p, "a transaction of %s has been open in %s for %v; it counts as a cause once it has blocked the group for %v", name, p, round(age), patience)
			}
			continue
		}
		if c.parts = append(c.parts, p); len(c.parts) == 1 {
			c.summary = fmt.Sprintf("an open transaction of %s blocks read_committed consumers", name)
			c.next = fmt.Sprintf("no coordinator knows the producer; if 'chronik doctor check' reports a hanging transaction, run: chronik txn abort --topic %s --partition %d --producer %d",
				arg(p.Topic), p.TopicPartition.Partition, txn.Producer)
			if txn.ID != "" {
				c.next = "make the producer commit or abort, or wait for its transaction.timeout.ms; to abort the transaction now, run: chronik txn abort " +
					arg(a.name(kmsg.ACLResourceTypeTransactionalId, txn.ID))
			}
		}
		c.add("%s: %v waits at the last stable offset %d, the log ends at %d, and the transaction of producer %d has been open for %v",
			p, fetches[i].Client, p.Log.Stable, p.Log.End, txn.Producer, round(age))
		if c.certainty == "" && slices.ContainsFunc(fetches, func(n *Fetch) bool { return !n.Committed }) {
			c.certainty = adminapi.Suspected
			c.add("another connection with the same client id and host reads uncommitted records; give each group its own client.id")
		}
	}
	if len(c.parts) == 0 {
		return nil
	}
	return c
}

// pendingOffsets reports owners that cannot start, because OffsetFetch waits for a transaction.
func (a *analysis) pendingOffsets() *cause {
	parts := a.where(func(p *progress) bool {
		return p.pending && p.waited() >= longPatience && p.owner != nil && p.owner.State == groupfsm.MemberStable &&
			a.watched(p.owner.SinceMs) >= patience && a.watched(p.owner.HeardMs) < patience/2 && len(p.ownersFetches()) == 0
	})
	if len(parts) == 0 || a.Incomplete {
		return nil
	}
	c := &cause{
		kind: adminapi.CauseOpenTransaction, certainty: adminapi.Suspected, parts: parts,
		summary: fmt.Sprintf("an open transaction holds the group's offsets of %s", partitions(parts)),
		next:    "find the transaction with 'chronik txn list', and end it or wait for its transaction.timeout.ms",
	}
	c.add("%s", parts[0].stall())
	c.add("its owner %s has fetched nothing; consumers wait for a stable offset before they start", member(parts[0].owner))
	return c
}

// Thresholds for a hot key.
const (
	hotLagShare   = 0.75 // of the topic's lag
	hotLagMin     = 100
	hotWriteRatio = 2 // compared with the mean of the other partitions
)

// Skewed returns the partition whose keys should be sampled: it is behind, its owner works, and it
// has most of its topic's lag. It returns nil if there is none.
func (f *Facts) Skewed() *Partition {
	if p := analyze(f, Viewer{}).skewed(); p != nil {
		return p.Partition
	}
	return nil
}

func (a *analysis) skewed() (worst *progress) {
	lags, sizes := make(map[string]int64), make(map[string]int)
	for _, p := range a.parts {
		lags[p.Topic] += p.lag()
		sizes[p.Topic]++
	}
	for _, p := range a.where((*progress).isBehind) {
		if sizes[p.Topic] > 1 && p.lag() >= hotLagMin && float64(p.lag()) >= hotLagShare*float64(lags[p.Topic]) &&
			a.worksUndisturbed(p) && (worst == nil || p.lag() > worst.lag()) {
			worst = p
		}
	}
	return worst
}

// worksUndisturbed reports whether a partition's backlog is not due to a stuck or lost owner.
func (a *analysis) worksUndisturbed(p *progress) bool {
	if p.owner == nil || p.still >= longPatience || a.watched(p.owner.HeardMs) >= patience/2 || a.watched(p.owner.JoinedMs) < patience {
		return false
	}
	return !slices.ContainsFunc(a.g.History, func(c groupfsm.Change) bool {
		stopsAll := c.RebalanceMs < 0 || millis(c.RebalanceMs) >= patience/2
		return a.since(c.AtMs+max(c.RebalanceMs, 0)) < longPatience && (stopsAll || isLoss(&c) && slices.Contains(c.Owned, p.TopicPartition))
	})
}

// hotKey reports a partition that receives more than the others, mostly with one key.
func (a *analysis) hotKey() *cause {
	p := a.skewed()
	if p == nil || p.Log.Sample == nil || 2*p.Log.Sample.WithKey <= p.Log.Sample.Records {
		return nil
	}
	others, written := a.where(func(q *progress) bool { return q != p && q.Topic == p.Topic }), int64(0)
	for _, q := range others {
		written += q.Log.Written
	}
	mean, s := written/int64(max(len(others), 1)), p.Log.Sample
	if p.lag() < hotWriteRatio*mean {
		return nil
	}
	key := hiddenName // not even a hash: keys are easy to guess
	if a.May(kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, p.Topic) {
		key = fmt.Sprintf("%q", s.Key)
	}
	c := &cause{
		kind: adminapi.CauseHotKey, certainty: adminapi.Sampled, parts: []*progress{p},
		summary: fmt.Sprintf("the key %s overloads the consumer of %s", key, p),
		next:    "more consumers do not help, because one key goes to one partition: choose a finer key, or process this one faster",
	}
	c.add("%s", p.stall())
	c.add("the topic's other partitions received %s each in that time", count(mean, "record"))
	c.add("%d of the next %d records have this key, the first at offset %d", s.WithKey, s.Records, s.Offset)
	return c
}
