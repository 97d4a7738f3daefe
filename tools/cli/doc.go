// Package cli implements gnt-cluster, gnt-node and gnt-job. The commands are clients of the remote API
// (RAPI) on masterd's socket, which only root can use. Commands that must work without a master use
// noded's socket.
//
// Results are printed to standard output, and everything else to standard error. Every command that
// prints results can also print JSON. exit.go defines the exit codes, which are the same for all
// commands. When the output is piped, errors use the same text as in Ganeti, if Ganeti has such an
// error.
//
// This package assembles the programs and parses their command lines. The commands are in the packages
// below tools/cli, one for each subject.
//
// A command makes one connection, does one thing and exits. Nothing in this package is safe for
// concurrent use.
package cli
