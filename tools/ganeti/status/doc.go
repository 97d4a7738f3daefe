// Package status compares a Rolekey cluster with the Ganeti cluster on the same machines.
//
// A Source collects a Snapshot of Ganeti's configuration, Rolekey's state and the
// setup of all machines. Compare turns the Survey into findings, and does no I/O. Refresh stores the
// findings on the master, so that "rolekey cluster verify" can show them.
package status
