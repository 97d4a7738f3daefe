// Package client connects commands to the cluster: to the remote API (RAPI), to the master over SSH,
// and to the local sockets of noded and masterd. Its errors explain why a daemon does not answer.
//
// [Client.Call] retries while a daemon starts or the cluster is briefly unavailable. A retry must not
// make a change twice. So after an attempt that may have been executed, such as one whose answer was
// lost, Call repeats only these requests:
//
//   - A GET, which changes nothing.
//   - The submission of a job. All attempts have the same request ID, by which the master finds
//     the job of an earlier attempt.
//   - A PUT, which is idempotent. However, a client that switches to the new master after an
//     election, or that has several URLs, does not repeat a PUT.
//
// Any other request fails, and the user has to check whether it took effect.
//
// The client sends no change, except a failover, to a cluster below cluster.MinFeatureLevel. A server
// that sends at least this level in wire.MinLevelHeader refuses such changes itself, and explains the
// obstacle. Any other server is asked for the level first. Reads fail if the server's release is too old
// (see [IsTooOld]), except that of /2/info and those made with [Client.CallOnce].
//
// # Connections over SSH
//
// The code in ssh*.go connects a command to masterd's unix socket on the master, over SSH. It
// implements the options --on-master and --via.
//
// The command runs where it was started, so it reads its files and prints its output there. Only its
// API requests are forwarded. ssh(1) starts the relay, "rolekey dial-stdio", on a node. The relay first
// prints a greeting, which is a line of JSON that identifies the node, its cluster and the master. On
// the current master, the relay then connects its standard input and output to masterd's socket. On
// other nodes it exits. No request is sent to a node before its greeting has been checked.
package client
