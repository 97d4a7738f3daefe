package access

import (
	"encoding/binary"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// ageTolerance is the margin of error for times that nodes report. In a map acknowledgement, a node
// reports how long ago an event happened, and the master subtracts that age from the time of arrival.
// The margin exceeds the time that an acknowledgement may spend in transit.
const ageTolerance = 5 * time.Second

// addCopies adds an entry to out for each node that has been cloned. A clone is detected when a second
// noded process with the node's identity calls a master candidate.
func (a *assessment) addCopies(out entries) {
	for _, candidate := range a.State.Candidates() {
		witness := a.Nodes[candidate.UUID]
		for _, caller := range witness.Ack.Callers {
			n := a.State.Node(caller.Node)
			isCopy := n != nil && witness.Answers && a.Nodes[n.UUID].isCopiedBy(caller, witness.dateInstance(caller))
			if !isCopy {
				continue
			}

			out.add(accessPath{
				entryKey: entryKey{
					holder: remaining.Holder{Kind: remaining.Node, Name: string(n.Name)},
					node:   n.UUID,
					reason: remaining.CopiedMachine,
					class:  remaining.SSHKey,
				},
				name:       n.Name,
				severity:   remaining.Listed,
				credential: remaining.SSHKey,
				revocation: revocation{number: int64(binary.BigEndian.Uint32(caller.ID[:]))},
				detail:     "a second noded has this node's identity; it learns of revocations late, and confirms none",
				remedies: []finding.Remedy{
					finding.GiveAdvice("run noded status on the machines that were made from its disk; " +
						"on the copy it says what to do"),
					adviseDismissal("or if the copy is off"),
				},
			})
		}
	}
}

// dateInstance converts i.AgeMS, which is relative to the node's last acknowledgement, to a time on the
// master's clock.
func (n Node) dateInstance(i rpc.Instance) time.Time {
	return n.Heard.Add(-time.Duration(i.AgeMS) * time.Millisecond)
}

// isCopiedBy reports whether the given noded process runs on a clone of node n. The process used n's
// identity at the given time. It is a clone if another process was running at n's address both before
// and after that time. A mere restart of noded cannot cause such an overlap.
func (n Node) isCopiedBy(caller rpc.Instance, at time.Time) bool {
	own := n.Ack.Instance
	isAnother := !own.ID.IsZero() && own.ID != caller.ID
	ranBefore := isAnother && at.Sub(n.dateInstance(own)) > ageTolerance
	return ranBefore && n.Heard.After(at)
}
