package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/remaining"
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
	gapRenewedKey   gap = "leftovers of its earlier keys"
	gapUnknownOwner gap = "leftovers of unidentified sessions"
	gapForgottenKey gap = "its last SSH key, of which there is no record"
	gapRootKeys     gap = "root's own SSH keys on that machine"
)

// gaps has the order in which they are named.
var gaps = []gap{gapNoSetup, gapNoReport, gapOlderNode, gapOtherSource, gapNotSearched, gapSharedKey, gapRenewedKey, gapUnknownOwner, gapForgottenKey, gapRootKeys}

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
	note(gapSharedKey, p.hasLeftovers(m, func(k *state.RevokedKey) bool { return p.hadSharing && k.Holder == remaining.SharedSSHKey }, p.Proof.keys))
	note(gapRenewedKey, p.hasLeftovers(m, func(k *state.RevokedKey) bool { return k.Node == p.Loss.Node }, nil))
	note(gapUnknownOwner, slices.ContainsFunc(r.Logins.Unknown, func(l rpc.Leftover) bool {
		mayHaveUsed := func(k *state.RevokedKey) bool { return !r.refusedSessions[l.Session].Covers(k) }
		return slices.ContainsFunc(p.revoked, mayHaveUsed) && !p.dismissed[m.identifySession(l.Session)]
	}))
}

func (p *prover) lacksAnswer(o rpc.KeyOffer) bool {
	return slices.Contains(p.Proof.keys, o.Key) && !o.Refused && o.AcceptedBy == ""
}

// hasLeftovers reports whether a node has processes that the list leaves out, because their key was
// only renewed or is still in use. They count if the key's record matches, or it is one of the keys.
func (p *prover) hasLeftovers(m *member, matches func(*state.RevokedKey) bool, keys []string) bool {
	return slices.ContainsFunc(m.heard.Report.Logins.Leftovers, func(l rpc.Leftover) bool {
		k := p.byPrint[l.Key]
		isListed := k != nil && !k.Renewed
		return !isListed && (k != nil && matches(k) || slices.Contains(keys, l.Key)) && !p.dismissed[m.identifySession(l.Session)]
	})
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
