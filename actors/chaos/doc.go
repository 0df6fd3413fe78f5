// Package chaos injects faults into a running node for chaos testing. It is active only if the node
// was started with fault injection enabled; otherwise no agent runs and no hooks are installed.
//
// The [Agent] is an actor. Each request names a target, a fault and a duration, and the agent
// passes it to the injector for that kind of target:
//
//	partition/orders/0, commit/5, link/2, ...   mailboxes of actors  runtime.Faults
//	link/2 with cut, delay, drop, ...           frames on the wire   link.Faults
//	disk, disk/wal, disk/*.log                  files                vfs.Fault
//	connection, connection/127.0.0.1:*          client connections   conn.Faults
//	credits/requests                            credits              runtime.Credits
//	process                                     the process, its clock
//
// A fault ends when its duration elapses or when it is cleared, and leaves no state behind. Faults
// that cannot occur in a working node are rejected with a reason. For example, messages between the
// actors of one node are never lost, repeated or reordered, so injecting that would prove nothing.
//
// If the agent fails, it ends all its faults before it restarts.
package chaos
