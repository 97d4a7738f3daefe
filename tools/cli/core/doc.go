// Package core provides what all commands share: the connection to the cluster, options, input, jobs,
// lists, printing, errors with their exit codes, and confirmation prompts. It imports none of the
// packages that implement commands. An App holds the state of one run of a command, and must not be
// used concurrently.
//
// # Completion
//
// The code in complete*.go provides shell completion for options and arguments, with names fetched from
// the cluster.
//
// # Values of options
//
// The code in flag*.go parses and formats the values of command-line options: yes/no switches, choices
// from a list of words, durations, names and addresses.
//
// # Jobs
//
// The code in job*.go submits the job of a command, waits for it, and reports its outcome.
//
// [RunJob] takes four steps:
//
//  1. It sends the request, and the master answers with the ID of a job.
//  2. [AwaitJob] polls that job until it has finished, while a [JobFollower] prints its progress.
//  3. If the job has succeeded, the command's [JobDescriber] composes the result message.
//  4. App.End prints the result and the job's findings, and returns the exit code.
//
// A job can succeed although its change is not in force everywhere, for example while a node is down.
// Step 4 is therefore not left to the individual command, which could forget to report that.
//
// The job belongs to the cluster, and continues if the command is interrupted or loses its connection.
// An error in step 2 does not mean that the job has failed.
//
// # Keys on the command line
//
// The code in keys*.go reads the keys that a user specifies on the command line: recipients (public
// keys to encrypt to), identities (private keys to decrypt with) and the cluster's recovery keys.
//
// # Lists
//
// This file implements the fields, filters and units of the commands that list nodes and jobs.
package core
