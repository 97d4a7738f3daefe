// Package vcluster runs a whole Rolekey cluster in one process, with the real noded and
// masterd for each node, a network in memory, and the virtual time of testing/synctest.
// Leases of minutes and a year of silence pass in milliseconds, and a node can be cut
// off, paused or killed at an exact moment.
//
// Both daemons, TLS, raft, memberlist and the files on disk are real. The network
// (tests/harness/memnet), the unix sockets and the clock are simulated. There is no sshd; the
// tests only check its files.
//
// Create, use and close a Cluster inside one bubble, only from its main goroutine.
package vcluster
