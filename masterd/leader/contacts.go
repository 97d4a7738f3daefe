package leader

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Contact returns what is known of the last calls to a node.
func (l *Leader) Contact(node cluster.NodeID) Contact { return l.push.contacts.getContact(node) }

// Expect makes publications wait for a node again that had been given up.
func (l *Leader) Expect(node cluster.NodeID) { l.push.contacts.resetFailures(node) }

// Unacknowledged counts the nodes that have not confirmed that they follow the
// newest map.
func (l *Leader) Unacknowledged(st *state.State) int {
	at, n := l.getPublishedMap().At(), 0
	for id, node := range st.Nodes {
		if c := l.push.contacts.getContact(id); !node.Flags.Offline && (at.Newer(c.Ack.Version) || !c.enforcesMap()) {
			n++
		}
	}
	return n
}
