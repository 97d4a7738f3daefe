// Package nodes implements the commands of gnt-node, and those for the tags of nodes and the
// cluster.
package nodes
