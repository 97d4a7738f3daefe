package access

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/lists"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// Prover lets a job check that a node or a person has lost access. The master implements it.
type Prover interface {
	// SurveyPeople is [Lister.RefreshRemaining] with new answers of sshd about the revoked keys of these people.
	SurveyPeople(ctx context.Context, people []string) remaining.List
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

// Proof is what the other nodes' reports say about the access of the node of a [Loss]. It has no
// entries: the caller selects them from the list with [Proof.IsHeld] and [Proof.OpensRoot].
type Proof struct {
	// Findings are the receipt, the checks that did not run, and the summary. All are notices.
	Findings finding.List

	name       cluster.Name
	keys       []string // the fingerprints of the node's last SSH keys
	hadSharing bool     // it may have had the shared key
}

// IsHeld reports whether an entry says that a credential of the node may work somewhere else. A
// missing report says no such thing.
func (p Proof) IsHeld(e remaining.Entry) bool {
	isIrrelevant := e.Node == p.name || e.Reason == remaining.Unknown
	if isIrrelevant {
		return false
	}
	isOwn := e.Holder == remaining.Holder{Kind: remaining.Node, Name: string(p.name)}
	return isOwn || p.isAboutSharedKey(e) || p.isAboutLastKey(e)
}

// isAboutSharedKey reports whether an entry is about a shared key, and the node may have had one.
func (p Proof) isAboutSharedKey(e remaining.Entry) bool {
	return e.Holder == remaining.SharedSSHKey && p.hadSharing
}

// isAboutLastKey reports whether an entry has one of the node's last keys, under any holder. That
// another former candidate knows the same shared key is no access of this node.
func (p Proof) isAboutLastKey(e remaining.Entry) bool {
	return e.Reason != remaining.KnownSharedKey && slices.ContainsFunc(e.Keys, p.hasKey)
}

func (p Proof) hasKey(key string) bool { return slices.Contains(p.keys, key) }

// OpensRoot reports whether an entry says that a revoked SSH key of the node is known to open root's
// account on a node that is online.
func (p Proof) OpensRoot(e remaining.Entry) bool {
	isSeen := e.Reason == remaining.UnmanagedLine ||
		e.Reason == remaining.SSHDAccepts ||
		e.Reason == remaining.NotEnforced
	isOpenSSHKey := isSeen && e.Severity == remaining.Open && len(e.Keys) > 0
	return isOpenSSHKey && p.IsHeld(e)
}

// prover builds the Proof of one Loss.
type prover struct {
	*assessment
	Loss
	Proof
	former    formerCandidate     // zero if the node never was a candidate
	revoked   []*state.RevokedKey // the records of Proof.keys; a key that is still in use has none
	unchecked gaps

	// The numbers for the receipt.
	others            int // all other nodes
	refuseCertificate int // those of them that refuse the certificate
	refuseKey         int // those of the latter that also refuse the SSH keys
	acceptKey         int // those of the latter that are known to accept one; the others were not checked
	ended             int // the sessions that they have ended
}

// wasCandidate reports whether there is a record that the node has lost a candidate's certificate.
func (p *prover) wasCandidate() bool { return p.former.certificate != nil }

// ProveLoss judges a node's loss of its role. The summary is a bare "none" only if the list has no
// entry of the node, the node knows no key that is in use, and every check ran on every other node.
// There is neither receipt nor summary for a node that is a candidate.
func ProveLoss(in Input, loss Loss) Proof {
	p := &prover{assessment: newAssessment(in), Loss: loss, Proof: Proof{name: loss.Name}, unchecked: gaps{}}
	p.findCredentials()
	node := in.State.Node(loss.Node)
	hasLostNothing := node != nil && (node.Flags.MasterCandidate || (!p.wasCandidate() && !isOutOfService(node)))
	if hasLostNothing {
		return p.Proof
	}

	for _, n := range in.State.SortedNodes() {
		if n.UUID != loss.Node {
			m := p.examineNode(n)
			p.countNode(m)
			p.noteGaps(m)
		}
	}
	p.noteOwnGaps()

	hasReceipt := p.wasCandidate() && p.others > 0
	if hasReceipt {
		p.Findings = append(p.Findings, makeNotice(remaining.CodeReceipt, nil, p.formatReceipt()))
	}

	list := ListRemaining(in)
	p.unchecked.noteEntries(list)
	found := describePlaces(list, func(e remaining.Entry) bool {
		return p.IsHeld(e) && e.Reason != remaining.KnownSharedKey
	})
	if known := p.listKnownSecrets(); len(known) > 0 {
		found = append(found, "it knows "+safetext.JoinItems(known, maxNames, ", "))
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
	p.former = p.describeFormerCandidate(lost[i])
	p.Proof.keys = slices.Clone(p.former.keys)
	hasOwnKey := false
	for _, k := range p.assessment.keys {
		isLostWithRole := k.Node == p.Loss.Node && k.Credential == remaining.SSHKey && k.Version == lost[i].Version
		if isLostWithRole {
			p.Proof.keys = lists.AppendNew(p.Proof.keys, k.Fingerprint)
			hasOwnKey = true
		}
	}
	p.hadSharing = !hasOwnKey
	for _, key := range p.Proof.keys {
		if k := p.byFingerprint[key]; k != nil {
			p.revoked = append(p.revoked, k)
		}
	}
}

// findReport returns a member's report if it is not older than the survey and the revocation, or nil.
func (p *prover) findReport(m *member) *Report {
	r := m.heard.Report
	isUnreported := func(k *state.RevokedKey) bool { return k.Version.Newer(m.reported.Version) }
	isEvidence := r != nil && !r.Time.Before(p.Surveyed) && !slices.ContainsFunc(p.revoked, isUnreported)
	if !isEvidence {
		return nil
	}
	return r
}

// listKnownSecrets names the keys and secrets in use that the node got as a candidate. A dismissal does not
// make it forget them.
func (p *prover) listKnownSecrets() (known []string) {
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
		isKnown := r.Exposed && p.knowsRoot(r.Authority)
		if isKnown {
			known = append(known, "the key of CA "+r.Authority)
		}
	}

	for _, v := range p.State.Grants.Values {
		isExposed := !v.Exposed.IsZero() || p.State.FeatureLevel < state.LevelEvidence
		isKnown := v.Kind == state.ValueSecret && isExposed && !v.Changed.Truncate(time.Second).After(lost.Time)
		if isKnown {
			known = append(known, "the secret "+v.Name)
		}
	}

	for _, r := range p.listReplacedSecrets() {
		isKnown := !r.Changed.Truncate(time.Second).After(lost.Time)
		if isKnown && len(p.groupSecretUsers(r)) > 0 {
			known = lists.AppendNew(known, "the secret "+r.Secret)
		}
	}
	return known
}

// knowsRoot reports whether the node is, or may be, a cause of an authority's rotation. The state
// does not name removed nodes as causes.
func (p *prover) knowsRoot(authority string) bool {
	authorities := p.State.Grants.Authorities
	i := slices.IndexFunc(authorities, func(a state.GrantAuthority) bool { return a.Name == authority })
	cannotTell := i < 0 || authorities[i].Rotation == nil || p.State.Node(p.Loss.Node) == nil
	if cannotTell {
		return true
	}
	causes := authorities[i].Rotation.Lost
	return len(causes) == 0 || slices.ContainsFunc(causes, func(l state.LostRole) bool { return l.Node == p.Loss.Node })
}
