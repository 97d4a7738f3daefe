// Package onmaster connects a command to the socket of the master's daemon, over SSH.
//
// The command runs where it was started, so it reads its files and prints there. Only its requests
// travel: ssh(1) starts "rolekey dial-stdio" on a node, which first prints a greeting that says what
// the node is. On the master in office it then connects its standard input and output to masterd's
// socket. Elsewhere it exits, and the greeting names the master. Nothing is sent to a node before
// its greeting has been checked.
package onmaster
