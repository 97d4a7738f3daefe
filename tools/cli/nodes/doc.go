// Package nodes implements the commands of gnt-node, and the commands for the tags of nodes and of the
// cluster.
//
// The commands promote and demote (roles.go) are short forms of modify (modify.go). All three send a
// wire.NodeModify, and the master decides whether the change is allowed. Package core submits the job
// and waits for it. This package composes the result message (result.go), and package jobresult adds the
// parts of the change that are not yet in effect.
package nodes
