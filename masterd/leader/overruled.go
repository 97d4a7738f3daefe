package leader

import (
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// overruled has the maps that a recovery did not know and replaced, by the nodes that hold
// them.
type overruled map[cluster.NodeID]*rpc.Overruled

// recallOverruled collects them from the nodes' acknowledgements.
func (l *Leader) recallOverruled(st *state.State) overruled {
	all := overruled{}
	if st.Head().Version.Epoch == 1 {
		return all // there was no recovery
	}
	for id := range st.Nodes {
		if o := l.push.contacts.getContact(id).Ack.Overruled; o != nil {
			all[id] = o
		}
	}
	return all
}

// listOverruled is recallOverruled for the reconciler. It writes new ones to the audit log.
func (l *Leader) listOverruled(st *state.State) overruled {
	all := l.recallOverruled(st)
	if len(all) == 0 {
		return all
	}
	for _, n := range st.SortedNodes() {
		o := all[n.UUID]
		if o == nil || l.overruledAudited[n.UUID] == o.Hash {
			continue
		}
		if l.overruledAudited == nil {
			l.overruledAudited = map[cluster.NodeID]cluster.Digest{}
		}
		l.overruledAudited[n.UUID] = o.Hash
		l.cfg.Audit.Write(audit.Event{Act: audit.MapOverruled, Target: string(n.Name), Before: o.Values()})
	}
	return all
}

// blocksPromotion reports whether an administrator must decide if a node becomes a candidate again.
// That is so if it held an overruled map, or if an overruled map did not list it as a candidate. A
// node that invents such a map can only keep nodes from becoming candidates, itself included.
func (o overruled) blocksPromotion(id cluster.NodeID) bool {
	if o[id] != nil {
		return true
	}
	for _, knew := range o {
		listed := false
		for _, c := range knew.Candidates {
			listed = listed || c.UUID == id
		}
		if !listed {
			return true
		}
	}
	return false
}

// describeOverruled returns one line for each overruled map that was held by a node which has
// confirmed a change. The log of the job shows them.
func describeOverruled(st *state.State, acks map[cluster.NodeID]rpc.MapAck) []string {
	names, what, order := map[cluster.Digest][]string{}, map[cluster.Digest]*rpc.Overruled{}, []cluster.Digest{}
	for _, n := range st.SortedNodes() {
		o := acks[n.UUID].Overruled
		if o == nil {
			continue
		}
		if what[o.Hash] == nil {
			what[o.Hash], order = o, append(order, o.Hash)
		}
		names[o.Hash] = append(names[o.Hash], string(n.Name))
	}
	var notes []string
	for _, h := range order {
		notes = append(notes, fmt.Sprintf("warning: %s %s", strings.Join(names[h], ", "), what[h]))
	}
	return notes
}
