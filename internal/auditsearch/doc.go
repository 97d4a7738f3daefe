// Package auditsearch answers questions from a machine's audit logs, including the rotated and
// compressed files, and merges the answers of several machines.
package auditsearch
