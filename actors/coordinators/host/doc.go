// Package host runs coordinators of every kind. It implements replay, leadership, appends,
// timers and request routing; a kind supplies the state and the decisions.
//
//   - [Kind] declares a kind: its internal topic, actor class, requests and peer methods.
//   - [Set] runs one coordinator of a kind for each local replica of that topic's partitions.
//     [Host] is the list of a node's sets.
//   - [Router] sends a request to the coordinators of the keys that it names. A key is a group ID
//     or a transactional ID.
//   - [Coordinator] is the actor of one partition. It calls the kind's [Machine].
//
// Followers replay the log too, so a new leader has nothing to load. The leader also serves
// requests:
//
//	Request -> queue of its key -> Machine.Decide -> Append
//	        <- Applied (replayed) and Appended (outcome) <- response
//
// The host guarantees to every kind:
//
//   - R21: at most one append per key is in flight. Other work that changes the key waits in
//     arrival order.
//   - When a leadership ends, all waiting requests fail with NOT_COORDINATOR. Late outcomes of
//     that leadership are ignored.
//   - R7: a leader responds with COORDINATOR_LOAD_IN_PROGRESS until it has replayed the log up to
//     the start of its leadership. Reads wait until the log has confirmed the leadership.
//   - Every request gets exactly one response, even if the runtime drops the message.
//
// Time, randomness and the log are injected, so coordinators run in the simulation.
package host
