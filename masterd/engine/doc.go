// Package engine runs the cluster's replicated jobs on the elected master. It implements the job queue,
// job logs, hooks, cancellation and resumption. The operations that jobs consist of are defined
// elsewhere, and passed to the engine in a [Table].
//
// # Plan, commit, steps
//
// A job is a record in the replicated state, and a [Run] is one attempt to carry it out. An operation
// that changes the cluster has three parts:
//
//  1. Its plan, a function of type [Plan], checks the request against the state. [Run.PrepareCommit]
//     runs the pre hooks.
//  2. [Run.Commit] commits the change. The same raft entry stores a [Checkpoint] with the steps that
//     remain. The master publishes the new map, and a [Propagation] reports which nodes enforce it.
//  3. The steps do the remaining work, such as destroying a demoted node's keys, and end with the
//     post hooks. If a step fails, the change stays in force.
//
// The change and the checkpoint are in one raft entry, so after a failover the next master finds
// either both or neither. If it finds neither, it plans again. If it finds both, it only runs the
// steps, so the change is never committed twice. Even the steps that had already finished run again,
// so each step must be safe to repeat.
//
// # Order and cancellation
//
// Jobs run one at a time, in the order of their IDs. However, a revocation submitted by root on the
// master runs ahead of other jobs (order.go). The revocation cancels the waiting jobs that it supersedes,
// such as those that could undo it (superseded.go). A job can be canceled until it has committed a
// change. After that, it continues to the end of its current operation.
//
// # The end of a job
//
// After the job's operations, the engine waits until the services on the nodes have applied the
// change (Table.AwaitServices). If a node has lost its role, the engine then runs a scan: it asks the other
// nodes what is left of that node's access (scan.go). A scan that would delay a revocation
// continues in the background while later jobs run.
//
// A job reports problems as findings. A finding is open if it makes the job incomplete, and advisory
// otherwise.
//
// A Runner belongs to one term of one master, and [Runner.Run] is called once.
package engine
