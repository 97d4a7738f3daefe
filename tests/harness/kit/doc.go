// Package kit contains what the demo, the end-to-end tests and the benchmarks have in
// common: the tools of an attacker, and short ways to query a running cluster. A World
// binds such a cluster to one test.
//
// A Loot holds everything that root of a node can copy from its disk. A Caller speaks TLS
// 1.3 and HTTP/2 with any stolen certificate. It uses only Go's standard library, so that
// no check in Rolekey's own client protects the server that is being tested. The daemons
// use nothing of this package.
//
// Callers must run inside the cluster's network namespace: Inside runs a function of the
// program there.
package kit
