// Package jobs implements the operations that run as jobs. Package ops declares them, and package
// engine runs them from [Table].
//
// Each operation has a plan, which checks the request and commits the change, and may have steps that
// run after the commit. The prefix of a file names its subject: node, people, cluster, grant or renew.
package jobs
