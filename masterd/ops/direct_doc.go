// Package directops plans the operations that run without a job. Its Plan functions check a request
// against the cluster state and return the command to commit. They commit nothing themselves.

package ops
