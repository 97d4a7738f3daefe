// Package lab runs a whole Rolekey cluster on one host, for tests, the demo and development. It uses
// real daemons, a real sshd per node, and real network partitions. Package tools/devcluster is its
// command-line interface. Below, DIR is the cluster's directory.
//
// A Cluster may be used by several goroutines at once.
//
// # The holder
//
// Each cluster has one supervisor process, the holder. It is the parent of all daemons, reaps orphans
// (PR_SET_CHILD_SUBREAPER), maintains DIR/cluster.json and serves requests on DIR/holder.sock. It kills
// all its descendants and exits on Down, on SIGTERM, when DIR or the socket is removed, and, unless the
// cluster was detached, when the process that called Up exits. If the holder is killed,
// PR_SET_PDEATHSIG kills the daemons.
//
// The holder is started by re-executing the calling program, and so is each node's init process with
// netns isolation. A program that calls Up must therefore call Main first.
//
// # Loopback isolation
//
// IsolationLoopback needs no privileges. It gives each node a directory tree (its --root), its own
// address in 127.0.0.0/8, and an sshd on a high port of that address.
//
// If the kernel allows it, the cluster runs in its own network and mount namespaces, for an ordinary
// user inside a user namespace (see user_namespaces(7)). Partitions then work without any hook in the
// daemons: policy routing (ip-rule(8)) sends packets between partitioned nodes to a device that drops
// them silently. If namespaces are forbidden, the cluster uses a random prefix on the host's loopback
// interface, and Partition returns ErrNoNamespaces.
//
// # Netns isolation
//
// IsolationNetns needs root, and makes each node behave like a separate machine. The node has its own
// network, mount, pid, uts and ipc namespaces, and its name as host name. A veth pair connects it, with
// an IPv4 and an IPv6 address, to a bridge in the holder's network namespace.
//
// A node's /root, /run, /tmp, /etc/ssh, /etc/rolekey, /var/lib/rolekey and /var/log/rolekey are mounted
// from its directory tree, so that tests can read and write them from outside (Node.File). Its /etc,
// /var and /usr/sbin are the host's, under an in-memory overlay that receives the node's writes.
// Everything else is shared with the host, except that the host's Ganeti installation is hidden.
//
// The daemons use the standard paths, without --root and without any setting that a real installation
// lacks. masterd runs as its own user, and sshd runs on port 22 with StrictModes and, if the host has
// it, PAM. A partition consists of routes, on the nodes of both sides, to a device that drops packets
// silently. Exec runs commands inside all namespaces of the node.
//
// The host's network, files and processes are not affected. Everything disappears when the holder
// exits: each node's init process dies with the holder, and the kernel then destroys that node's pid
// namespace.
package lab
