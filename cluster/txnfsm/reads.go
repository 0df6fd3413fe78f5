package txnfsm

import (
	"maps"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *Coordinator) describe(call Call, r *kmsg.DescribeTransactionsRequest) {
	resp := r.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	for _, id := range r.TransactionalIDs {
		resp.TransactionStates = append(resp.TransactionStates, c.describeOne(id))
	}
	c.reply(call.Token, resp)
}

// describeOne describes one ID. For an ending transaction it lists only the partitions whose marker
// is not acknowledged, because those hold it up.
func (c *Coordinator) describeOne(id string) kmsg.DescribeTransactionsResponseTransactionState {
	t := c.state.txns[id]
	switch {
	case id == "":
		return describeError(id, codeInvalidRequest)
	case t == nil:
		return describeError(id, codeTransactionalIDNotFound)
	}
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID, out.State, out.TimeoutMillis = id, t.State.String(), t.TimeoutMs
	out.StartTimestamp, out.ProducerID, out.ProducerEpoch = t.StartMs, t.Producer.ID, t.Producer.Epoch
	partitions := t.Partitions
	if a := c.active[id]; a != nil && a.marking != nil && a.marking.ordinal == t.Ordinal {
		partitions = a.marking.left
	}
	for _, tp := range partitions {
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != tp.Topic {
			topic := kmsg.NewDescribeTransactionsResponseTransactionStateTopic()
			topic.Topic = tp.Topic
			out.Topics = append(out.Topics, topic)
		}
		topic := &out.Topics[len(out.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	return out
}

func (c *Coordinator) list(call Call, r *kmsg.ListTransactionsRequest) {
	resp := r.ResponseKind().(*kmsg.ListTransactionsResponse)
	selects, unknown, err := c.filter(call, r)
	if err != nil {
		c.refuse(call, r, codeInvalidRegularExpression)
		return
	}
	resp.UnknownStateFilters = unknown
	for _, id := range c.state.IDs() {
		if t := c.state.txns[id]; selects(id, t) {
			out := kmsg.NewListTransactionsResponseTransactionState()
			out.TransactionalID, out.ProducerID, out.TransactionState = id, t.Producer.ID, t.State.String()
			resp.TransactionStates = append(resp.TransactionStates, out)
		}
	}
	c.reply(call.Token, resp)
}

// filter returns the request's predicate for IDs, and the state names in it that do not exist.
func (c *Coordinator) filter(call Call, r *kmsg.ListTransactionsRequest) (selects func(string, *Transaction) bool, unknown []string, err error) {
	var pattern *regexp.Regexp
	if r.Version >= 2 && r.TransactionalIDPattern != nil && *r.TransactionalIDPattern != "" {
		if pattern, err = regexp.Compile(*r.TransactionalIDPattern); err != nil {
			return nil, nil, err
		}
		pattern.Longest() // so that it matches the whole ID if it can
	}
	states, producers := set(r.StateFilters), set(r.ProducerIDFilters)
	for _, name := range slices.Sorted(maps.Keys(states)) {
		if !slices.Contains(kmsg.TransactionStateStrings(), name) {
			unknown = append(unknown, name)
		}
	}
	longerMs := noTimestamp
	if r.Version >= 1 {
		longerMs = r.DurationFilterMillis
	}
	dayMs := call.NowMs + c.day
	return func(id string, t *Transaction) bool {
		return (len(states) == 0 || states[t.State.String()]) &&
			(len(producers) == 0 || producers[t.Producer.ID]) &&
			(longerMs < 0 || t.StartMs != noTimestamp && dayMs-t.StartMs > longerMs) &&
			(pattern == nil || matchesWhole(pattern, id))
	}, unknown, nil
}

func set[T comparable](values []T) map[T]bool {
	s := make(map[T]bool, len(values))
	for _, v := range values {
		s[v] = true
	}
	return s
}

// matchesWhole reports whether a leftmost-longest pattern matches the whole ID, as Kafka requires.
// Kafka uses the same syntax (RE2).
func matchesWhole(pattern *regexp.Regexp, id string) bool {
	at := pattern.FindStringIndex(id)
	return at != nil && at[0] == 0 && at[1] == len(id)
}
