// Package groups runs consumer groups: one actor per partition of
// __consumer_offsets, on every replica of it.
//
// The actor owns the partition's groupfsm state. On a follower it only
// replays what the log applies, so that the state is always warm. On the
// leader it also answers requests:
//
//	Request -> turn of its group -> groupfsm decides -> Log.Append
//	        <- Applied (replayed) and Appended (outcome) <- answer
//
// Rules it keeps:
//
//   - R21: per group at most one state-changing append is in flight; other
//     requests of the group wait in the order they came. Heartbeats need no
//     turn.
//   - A change of epoch answers everything that waits with NOT_COORDINATOR;
//     late outcomes of an older epoch are ignored by their token.
//   - R7: a leader serves only when it has replayed the log up to where its
//     leadership starts (until then COORDINATOR_LOAD_IN_PROGRESS), and reads
//     are answered after the log has confirmed the leadership, many at once.
//   - Every Request is answered exactly once: by Reply, or by Fail if the
//     runtime gives the message up.
//
// The actor holds all deadlines of its groups in one heap behind one timer.
// Time, randomness and the log are ports, so the package runs in a
// simulation; see the tests.
//
// A [Router] finds the partition of a group, splits requests that name
// several groups, and joins the answers. It is what request handlers use.
package groups
