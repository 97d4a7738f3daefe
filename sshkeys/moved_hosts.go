package sshkeys

import (
	"bytes"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/lists"
)

// claimHostLines sets mine[i] for each line of known_hosts that Rolekey wrote for one of the cluster's
// nodes. If isDamaged is true, it clears mine[i] for the lines of all other nodes, because markers that
// were moved or lost may enclose another cluster's lines. It reports whether it has claimed a line that
// the markers did not.
func (o Owner) claimHostLines(lines []line, mine []bool, isDamaged bool) (hasMoved bool) {
	for i, l := range lines {
		node, ok := l.readNode()
		switch {
		case !ok:
		case o.hasNode(node):
			hasMoved = hasMoved || !mine[i]
			mine[i] = true
		case isDamaged:
			mine[i] = false
		}
	}
	return hasMoved
}

// readNode returns the node in the comment of l, if l is a key line in Rolekey's form.
func (l line) readNode() (cluster.NodeID, bool) {
	if l.kind != keyLine {
		return cluster.NodeID{}, false
	}
	words := bytes.Fields(l.bytes)
	return parseComment(string(words[len(words)-1]))
}

// ListStrayNodes returns the nodes that have lines of Rolekey's form in content, a known_hosts file,
// although Splice would not replace these lines with b. Such a node belongs to another cluster, or left
// this one before b.HasNode knew it. If the file has another cluster's markers, the lines are taken to
// be that cluster's, and the result is empty.
func (b Block) ListStrayNodes(content []byte) (nodes []cluster.NodeID) {
	lines, mine, _ := b.owner().claimFile(collapseForeignLines(content), knownHosts)
	if slices.ContainsFunc(lines, func(l line) bool { return l.kind == beginOther }) {
		return nil
	}

	for i, l := range lines {
		if node, ok := l.readNode(); ok && !mine[i] {
			nodes = lists.AppendNew(nodes, node)
		}
	}
	return nodes
}
