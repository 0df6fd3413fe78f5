package txnfsm

// NeedsCleanup reports whether [Coordinator.Cleanup] would write a record for an ID. It may be
// called at any time.
func (c *Coordinator) NeedsCleanup(id string, nowMs int64) bool {
	t, a := c.state.txns[id], c.active[id]
	if t == nil || !t.resting() || a != nil && a.inFlight != nil {
		return false
	}
	// A clock that was set forward by mistake must not expire an ID, so both the wall clock and the
	// leadership's monotonic time must agree.
	return min(nowMs, nowMs+c.day)-t.UpdateMs >= c.cfg.IDExpiration.Milliseconds()
}

// Cleanup removes an expired ID. Only the leader calls it, while the ID is not Busy; followers
// replay the tombstone (R5). A producer that returns later gets INVALID_PRODUCER_ID_MAPPING.
func (c *Coordinator) Cleanup(id string, nowMs int64) Effects {
	if c.NeedsCleanup(id, nowMs) {
		c.append(id, &write{}, tombstone(id))
	}
	return c.take()
}
