// Package scale measures Rolekey with thousands of nodes in one process and in virtual
// time.
//
// Four nodes are whole ones, with the real noded and masterd of tests/harness/vcluster. The others
// are light: they consist of noded's own parts that receive and verify maps, decide who may
// call, and gossip. They have no files, no sshd and no masterd, and share the roster in
// memory. The network loses packets, and each machine sends at most a gigabit a second.
package scale
