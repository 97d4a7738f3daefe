// Package status compares a Rolekey cluster with the Ganeti that it runs beside.
//
// A Source collects a Survey from Ganeti's master, Rolekey and all machines. Compare turns it into
// findings, and does no I/O. Verify shows the findings that Refresh has stored.
package status
