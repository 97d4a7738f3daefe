// Package nodes implements the commands of gnt-node, and those for the tags of nodes and the
// cluster.
//
// The commands promote and demote (roles.go) are short forms of modify (modify.go). All three send
// a wire.NodeModify, and the master decides whether the change is allowed. Package jobrun submits
// the job and waits for it. This package words the result (result.go), and package jobend adds
// what the job leaves open.
package nodes
