package access

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// Prover is the master, as it proves that a node has lost its access.
type Prover interface {
	// SurveyNodes asks all other nodes for new reports. It does not wait for one that is known to be silent.
	SurveyNodes(ctx context.Context, except []cluster.NodeID)
	// ProveLoss is [ProveLoss] for the reports that the master has.
	ProveLoss(Loss) Proof
}

// Loss names a present or removed node that was demoted, drained, set offline or removed.
type Loss struct {
	Node     cluster.NodeID
	Name     cluster.Name
	Surveyed time.Time // earlier reports are no evidence
}

// Proof is what the other nodes' reports say about the access of such a node.
type Proof struct {
	// Findings are the receipt, the checks that did not run, and the summary. They leave nothing open.
	Findings finding.List

	name       cluster.Name
	keys       []string // the fingerprints of the node's last SSH keys
	hadSharing bool     // it may have had the shared key
}

// IsHeld reports whether an entry says that a credential of the node may work somewhere else. A
// missing report says no such thing.
func (p Proof) IsHeld(e remaining.Entry) bool {
	if e.Node == p.name || e.Reason == remaining.Unknown {
		return false
	}
	isOwn := e.Holder == remaining.Holder{Kind: remaining.Node, Name: string(p.name)}
	return isOwn || e.Holder == remaining.SharedSSHKey && p.hadSharing || e.Reason != remaining.KnownSharedKey && p.hasAnyKey(e.Keys)
}

func (p Proof) hasKey(key string) bool { return slices.Contains(p.keys, key) }

func (p Proof) hasAnyKey(keys []string) bool { return slices.ContainsFunc(keys, p.hasKey) }

// OpensRoot reports whether an entry says that a revoked SSH key of the node is known to open root's
// account on a node that is online.
func (p Proof) OpensRoot(e remaining.Entry) bool {
	isSeen := e.Reason == remaining.UnmanagedLine || e.Reason == remaining.SSHDAccepts || e.Reason == remaining.NotEnforced
	return isSeen && e.Severity == remaining.Open && len(e.Keys) > 0 && p.IsHeld(e)
}

// prover is the assessment of one Loss.
type prover struct {
	*assessment
	Loss
	Proof
	former    former              // zero if the node never was a candidate
	revoked   []*state.RevokedKey // the records of its last SSH keys
	unchecked gaps

	others, refuseCertificate, refuseKey int // numbers of nodes
	ended                                int // sessions
}

// ProveLoss judges a node's loss of its role. The summary is a bare "none" only if the list has no
// entry of the node, the node knows no key that is in use, and every check ran on every other node.
func ProveLoss(in Input, loss Loss) Proof {
	p := &prover{assessment: newAssessment(in), Loss: loss, Proof: Proof{name: loss.Name}, unchecked: gaps{}}
	p.findCredentials()
	if n := in.State.Node(loss.Node); n != nil && p.former.certificate == nil && !isOutOfService(n) {
		return p.Proof // it has never had a role to lose
	}
	for _, n := range in.State.SortedNodes() {
		if n.UUID != loss.Node {
			m := p.examine(n)
			p.countNode(m)
			p.noteGaps(m)
		}
	}
	p.noteOwnGaps()
	if p.former.certificate != nil && p.others > 0 {
		p.Findings = append(p.Findings, makeNotice(remaining.CodeReceipt, nil, p.formatReceipt()))
	}
	list := ListRemaining(in)
	p.unchecked.noteEntries(list)
	found := describePlaces(list, func(e remaining.Entry) bool { return p.IsHeld(e) && e.Reason != remaining.KnownSharedKey })
	if known := p.listKnown(); len(known) > 0 {
		found = append(found, "it knows "+joinSome(known, maxNames, ", "))
	}
	notChecked := p.unchecked.listFindings()
	summary := describeSummary(string(loss.Name), finding.About(remaining.KindHolder, loss.Name), found, notChecked)
	p.Findings = append(append(p.Findings, notChecked...), summary)
	return p.Proof
}

// findCredentials finds what the node had when it last was a candidate.
func (p *prover) findCredentials() {
	lost := p.listLostCertificates()
	i := slices.IndexFunc(lost, func(k *state.RevokedKey) bool { return k.Node == p.Loss.Node })
	if i < 0 {
		return
	}
	p.former = p.describeFormer(lost[i])
	p.Proof.keys = slices.Clone(p.former.keys)
	hasOwnKey := false
	for _, k := range p.assessment.keys {
		if k.Node == p.Loss.Node && k.Credential == remaining.SSHKey && k.Version == lost[i].Version {
			p.Proof.keys, hasOwnKey = appendNew(p.Proof.keys, k.Fingerprint), true
		}
	}
	p.hadSharing = !hasOwnKey
	for _, key := range p.Proof.keys {
		if k := p.byPrint[key]; k != nil {
			p.revoked = append(p.revoked, k)
		}
	}
}

// findReport returns the node's answer to the survey, or nil.
func (p *prover) findReport(m *member) *Report {
	r := m.heard.Report
	if r == nil || r.Time.Before(p.Surveyed) || slices.ContainsFunc(p.revoked, func(k *state.RevokedKey) bool { return k.Version.Newer(m.reported.Version) }) {
		return nil
	}
	return r
}

// listKnown names the keys and secrets in use that the node got as a candidate. A dismissal does not
// make it forget them.
func (p *prover) listKnown() (known []string) {
	lost := p.former.certificate
	if lost == nil {
		return nil
	}
	if len(p.findKnownSharedKeys(p.former)) > 0 {
		known = append(known, "the shared SSH key")
	}
	if p.State.Grants == nil {
		return known
	}
	for _, r := range p.Rotations {
		if r.Exposed && p.knowsRoot(r.Authority) {
			known = append(known, "the key of CA "+r.Authority)
		}
	}
	for _, v := range p.State.Grants.Values {
		isExposed := !v.Exposed.IsZero() || p.State.FeatureLevel < state.LevelEvidence
		if v.Kind == state.ValueSecret && isExposed && !v.Changed.Truncate(time.Second).After(lost.Time) {
			known = append(known, "the secret "+v.Name)
		}
	}
	return known
}

// knowsRoot reports whether the node is, or may be, a cause of an authority's rotation. The state
// does not name removed nodes as causes.
func (p *prover) knowsRoot(authority string) bool {
	i := slices.IndexFunc(p.State.Grants.Authorities, func(a state.GrantAuthority) bool { return a.Name == authority })
	if i < 0 || p.State.Grants.Authorities[i].Rotation == nil || p.State.Node(p.Loss.Node) == nil {
		return true
	}
	causes := p.State.Grants.Authorities[i].Rotation.Lost
	return len(causes) == 0 || slices.ContainsFunc(causes, func(l state.LostRole) bool { return l.Node == p.Loss.Node })
}
