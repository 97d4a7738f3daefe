// Package cli implements gnt-cluster, gnt-node and gnt-job. The commands are clients of
// RAPI on masterd's socket, which only root can use. Commands that must work without a
// master use noded's socket.
//
// Results are printed to standard output, and everything else to standard error. Every
// command that prints results can also print JSON. exit.go defines the exit codes, which
// are the same for all commands. In pipes, error texts are Ganeti's where it has one.
//
// This package assembles the programs and reads their command lines. The commands are in the
// packages below tools/internal/cli, one for each subject.
//
// A command makes one connection, does one thing and ends. Nothing here may be used
// concurrently.
package cli
