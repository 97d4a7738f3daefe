package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// gap is something that a survey has not seen, in the words that follow "not checked".
type gap string

const (
	gapNoSetup      gap = "SSH, which this cluster does not manage"
	gapNoReport     gap = "a node without a complete report"
	gapOlderNode    gap = "a node of an older release"
	gapOtherSource  gap = "another source of keys"
	gapNotSearched  gap = "an sshd or account that was not searched"
	gapSharedKey    gap = "leftovers of the shared key"
	gapUnknownOwner gap = "leftovers of unidentified sessions"
	gapForgottenKey gap = "its last SSH key, of which there is no record"
	gapRootKeys     gap = "root's own SSH keys on that machine"
)

// gaps has the order in which they are named.
var gaps = []gap{gapNoSetup, gapNoReport, gapOlderNode, gapOtherSource, gapNotSearched, gapSharedKey, gapUnknownOwner, gapForgottenKey, gapRootKeys}

func (g gap) describe(nodes []cluster.Name) string {
	if len(nodes) == 0 {
		return string(g)
	}
	return string(g) + " (" + joinSome(nodes, maxDetails, ", ") + ")"
}

// noteGaps notes the checks that did not run on another node.
func (p *prover) noteGaps(m *member) {
	note := func(g gap, applies bool) {
		if applies {
			p.unchecked[g] = append(p.unchecked[g], m.node.Name)
		}
	}
	r := p.findReport(m)
	if !p.State.Params.SSHSetup {
		return
	}
	if r == nil {
		note(gapNoReport, true)
		return
	}
	note(gapNoReport, len(r.RootKeys.Problems)+len(r.Logins.Problems) > 0)
	note(gapOtherSource, r.RootKeys.OtherKeys)
	if p.former.certificate == nil { // the other checks are about keys that Rolekey gave it
		return
	}
	isOlder := r.Search == nil || !r.Search.NodeKeys
	note(gapOlderNode, isOlder)
	note(gapNotSearched, !isOlder && (len(r.Search.Notes) > 0 || slices.ContainsFunc(r.Search.Offers, p.lacksAnswer)))
	note(gapSharedKey, slices.ContainsFunc(r.Logins.Leftovers, p.mayBeOwnLeftover))
	note(gapUnknownOwner, slices.ContainsFunc(r.Logins.Unknown, func(l rpc.Leftover) bool {
		mayHaveUsed := func(k *state.RevokedKey) bool { return !r.refusedSessions[l.Session].Covers(k) }
		return slices.ContainsFunc(p.revoked, mayHaveUsed) && !p.dismissed[m.identifySession(l.Session)]
	}))
}

func (p *prover) lacksAnswer(o rpc.KeyOffer) bool {
	return slices.Contains(p.Proof.keys, o.Key) && !o.Refused && o.AcceptedBy == ""
}

// mayBeOwnLeftover reports whether a session had a shared key that the node may have had, too. The list
// leaves out its processes, because they may be any candidate's.
func (p *prover) mayBeOwnLeftover(l rpc.Leftover) bool {
	k := p.byPrint[l.Key]
	if k == nil {
		return slices.Contains(p.Proof.keys, l.Key)
	}
	return p.hadSharing && k.Renewed && p.mayBeShared(k)
}

// noteOwnGaps notes what the master does not know about the node itself.
func (p *prover) noteOwnGaps() {
	if !p.State.Params.SSHSetup {
		p.unchecked[gapNoSetup] = nil
		return
	}
	if p.former.certificate != nil && len(p.Proof.keys) == 0 && !p.former.isKnown && len(p.State.Shared) == 0 {
		p.unchecked[gapForgottenKey] = nil
	}
	if !p.knowsRootKeys(p.Loss.Node) {
		p.unchecked[gapRootKeys] = nil
	}
}
