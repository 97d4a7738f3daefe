// Package jobrun submits the job of a command, waits for it, and reports its outcome.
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

package core
