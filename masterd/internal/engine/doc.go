// Package engine runs the replicated jobs of the cluster on the elected master. It has the queue,
// the log of a job, hooks, cancellation and resumption. What an operation does is in a [Table].
//
// # Plan, commit, steps
//
// A job is a record in the replicated state, and a [Run] is one attempt to carry it out. An operation
// that changes the cluster has three parts:
//
//  1. Its plan checks the request against the state. [Run.PrepareCommit] runs the pre hooks.
//  2. [Run.Commit] commits the change. The same raft entry stores a [Checkpoint] with the steps that
//     are left. The master publishes the new map, and a [Spread] says which nodes enforce it.
//  3. The steps do the rest, such as destroying a demoted node's keys, and end with the post hooks.
//     If one fails, the change stays in force.
//
// Because change and checkpoint are one entry, the next master finds either both or neither. So it
// either plans again or resumes the steps, and never commits the change twice. It runs all steps of
// the stored checkpoint, even those that had ended, so each must be safe to repeat.
//
// # Order and cancellation
//
// Jobs run one at a time, in the order of their numbers, but a revocation by root overtakes other
// jobs (order.go). It cancels those overtaken jobs that could undo it (overtaken.go). A job can be
// canceled until it has committed something; then it goes on to the end of its operation.
//
// # The end of a job
//
// After the operations, the engine waits for the nodes' services to follow the change (Table.Settle).
// If a node has lost its role, it asks the others what is left of that node's access (survey.go). A
// slow survey continues beside the following jobs.
//
// A Runner belongs to one term of one master; Run is called once.
package engine
