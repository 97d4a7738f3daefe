// Package e2e contains the tests that need whole clusters, with real daemons, a real sshd
// on every node, and real commands. They show what no single package can: that a change
// of role takes effect everywhere, that a crash at any moment leaves nothing half done
// (G7), and that none of the weaknesses measured on a real Ganeti (W1-W10) exists here.
//
// TestMain builds the programs, starts the clusters, and runs the tests inside the namespaces of
// the first one, where the nodes' addresses exist.
package e2e
