// Package directops has the plans of the operations that run without a job. A plan checks a request
// against a state and returns the command to commit; it commits nothing itself.
package directops
