// Package engine runs the replicated jobs of the cluster on the elected master. It has the queue,
// the log of a job, hooks, cancellation and resumption. What an operation does is in a [Table].
//
// A job is a record in the replicated state. The commit that changes the cluster also
// notes, in the same entry, which steps are left. So if this master dies, the next one
// resumes the job exactly there: no step is left out, and none is repeated that must not
// be. Jobs run one at a time, in the order of their numbers, but revocations by root go
// first (order.go). A job can be canceled until it has committed something; then it goes
// on to the end of its operation.
//
// A Runner belongs to one term of one master; Run is called once.
package engine
