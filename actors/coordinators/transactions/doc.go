// Package transactions is the coordinator kind for transactions. Its state is in
// __transaction_state.
//
// Package txnfsm makes the decisions, and package host provides replay, leadership, appends and
// timers: decide, append, apply, respond (R21). This package connects the two. It also writes the
// markers that end a transaction in its partitions (R22), forwards requests from partition leaders
// to the coordinator's node and allocates producer IDs.
package transactions
