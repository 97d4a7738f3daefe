// Package onmaster connects a command to masterd's unix socket on the master, over SSH. It implements
// the options --on-master and --via.
//
// The command runs where it was started, so it reads its files and prints its output there. Only its
// API requests are forwarded. ssh(1) starts the relay, "rolekey dial-stdio", on a node. The relay first
// prints a greeting, which is a line of JSON that identifies the node, its cluster and the master. On
// the current master, the relay then connects its standard input and output to masterd's socket. On
// other nodes it exits. No request is sent to a node before its greeting has been checked.

package client
