package access

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func makeLoss(node int) Loss { return Loss{Node: statetest.ID(node), Name: statetest.Name(node)} }

func TestG4EntriesThatCountAgainstANode(t *testing.T) {
	type entry = remaining.Entry
	own := remaining.Holder{Kind: remaining.Node, Name: "demoted"}
	last, other := []string{"last"}, []string{"other"}

	for name, c := range map[string]struct {
		entry                   entry
		hadSharing, held, opens bool
	}{
		"a line":                     {entry{Holder: own, Reason: remaining.UnmanagedLine, Keys: other}, false, true, true},
		"sshd accepts":               {entry{Holder: own, Reason: remaining.SSHDAccepts, Keys: other}, false, true, true},
		"not enforced":               {entry{Holder: own, Reason: remaining.NotEnforced, Keys: other}, false, true, true},
		"no SSH key":                 {entry{Holder: own, Reason: remaining.NotEnforced}, false, true, false},
		"known, but not seen":        {entry{Holder: own, Reason: remaining.KnownSharedKey, Keys: last}, false, true, false},
		"on the node itself":         {entry{Holder: own, Reason: remaining.SSHDAccepts, Keys: last, Node: "demoted"}, false, false, false},
		"a missing report":           {entry{Holder: own, Reason: remaining.Unknown, Keys: last}, false, false, false},
		"an earlier shared key":      {entry{Holder: remaining.SharedSSHKey, Reason: remaining.SSHDAccepts, Keys: other}, true, true, true},
		"a key that it never shared": {entry{Holder: remaining.SharedSSHKey, Reason: remaining.SSHDAccepts, Keys: other}, false, false, false},
		"its key, another holder":    {entry{Reason: remaining.SSHDAccepts, Keys: last}, false, true, true},
		"another holder's key":       {entry{Reason: remaining.SSHDAccepts, Keys: other}, true, false, false},
		"another node knows its key": {entry{Reason: remaining.KnownSharedKey, Keys: last}, true, false, false},
	} {
		p := Proof{name: "demoted", keys: last, hadSharing: c.hadSharing}
		c.entry.Severity = remaining.Open
		if held, opens := p.IsHeld(c.entry), p.OpensRoot(c.entry); held != c.held || opens != c.opens {
			t.Errorf("%s: got held %t, opens root %t; want %t, %t", name, held, opens, c.held, c.opens)
		}
	}
}

func TestG4ProofNeedsALoss(t *testing.T) {
	for name, c := range map[string]struct {
		node     int
		change   func(*world)
		hasProof bool
	}{
		"promoted again": {3, func(w *world) { w.Promote(3) }, false},
		"always regular": {4, func(*world) {}, false},
		"removed":        {4, func(w *world) { w.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)}) }, true},
	} {
		d := newDemotion(t, cluster.ReachCandidates)
		c.change(d.world)
		if got := ProveLoss(d.observe(), makeLoss(c.node)).Findings; (len(got) > 0) != c.hasProof {
			t.Errorf("%s: got the findings %+v, want some: %t", name, got, c.hasProof)
		}
	}
}

// TestG4ProofFindsKeysWithoutTheMap: a node without a recorded key of its own may have had the shared one.
func TestG4ProofFindsKeysWithoutTheMap(t *testing.T) {
	certificate := state.RevokedKey{Node: statetest.ID(3), Credential: remaining.Certificate, Version: cluster.Version{Epoch: 1, Version: 5}}
	in := Input{State: state.New(), Revocations: state.Revocations{Keys: []state.RevokedKey{certificate}}}

	for name, c := range map[string]struct {
		edit  func(*state.RevokedKey)
		isOwn bool
	}{
		"lost with the role": {func(*state.RevokedKey) {}, true},
		"of another node":    {func(k *state.RevokedKey) { k.Node = statetest.ID(2) }, false},
		"no SSH key":         {func(k *state.RevokedKey) { k.Credential = remaining.Certificate }, false},
		"lost earlier":       {func(k *state.RevokedKey) { k.Version.Version-- }, false},
	} {
		key := &state.RevokedKey{Node: certificate.Node, Credential: remaining.SSHKey, Version: certificate.Version, Fingerprint: "key"}
		c.edit(key)
		p := prover{assessment: &assessment{Input: in, keys: []*state.RevokedKey{key}}, Loss: makeLoss(3)}

		p.findCredentials()
		if p.hasKey("key") != c.isOwn || p.hadSharing == c.isOwn {
			t.Errorf("%s: got own %t, sharing %t; want %t, %t", name, p.hasKey("key"), p.hadSharing, c.isOwn, !c.isOwn)
		}
	}
}

func TestG4ReportBeforeRevocationIsNoEvidence(t *testing.T) {
	p := prover{revoked: []*state.RevokedKey{{Version: cluster.Version{Epoch: 1, Version: 5}}}}
	for version, want := range map[uint64]bool{4: false, 5: true, 6: true} {
		m := &member{heard: Node{Report: &Report{}}, reported: state.CompletedRevocations{Version: cluster.Version{Epoch: 1, Version: version}}}
		if got := p.findReport(m) != nil; got != want {
			t.Errorf("a report under map %d: got evidence %t, want %t", version, got, want)
		}
	}
}

func TestG4SecretsThatAFormerCandidateKnows(t *testing.T) {
	const ca, secret = "the key of CA db", "the secret token"
	lost := statetest.Epoch
	blameOther := func(p *prover) { p.State.Grants.Authorities[0].Rotation.Lost[0].Node = statetest.ID(2) }
	clearAccessPath := func(p *prover) { p.State.Grants.Values[0].Exposed = time.Time{} }

	for name, c := range map[string]struct {
		edit func(*prover)
		want []string
	}{
		"both are exposed":       {func(*prover) {}, []string{ca, secret}},
		"never a candidate":      {func(p *prover) { p.former.certificate = nil }, nil},
		"a routine rotation":     {func(p *prover) { p.Rotations[0].Exposed = false }, []string{secret}},
		"another cause":          {blameOther, []string{secret}},
		"a removed node":         {func(p *prover) { blameOther(p); clear(p.State.Nodes) }, []string{ca, secret}},
		"no recorded cause":      {func(p *prover) { p.State.Grants.Authorities[0].Rotation.Lost = nil }, []string{ca, secret}},
		"no recorded rotation":   {func(p *prover) { p.State.Grants.Authorities[0].Rotation = nil }, []string{ca, secret}},
		"no recorded authority":  {func(p *prover) { p.State.Grants.Authorities = nil }, []string{ca, secret}},
		"a file":                 {func(p *prover) { p.State.Grants.Values[0].Kind = state.ValueFile }, []string{ca}},
		"an unexposed secret":    {clearAccessPath, []string{ca}},
		"changed in that second": {func(p *prover) { p.State.Grants.Values[0].Changed = lost.Add(time.Millisecond) }, []string{ca, secret}},
		"changed later":          {func(p *prover) { p.State.Grants.Values[0].Changed = lost.Add(time.Second) }, []string{ca}},
	} {
		s := state.New()
		s.Nodes[statetest.ID(3)] = &state.Node{}
		s.Grants = &state.Grants{
			Authorities: []state.GrantAuthority{{Name: "db", Rotation: &state.GrantRotation{Lost: []state.LostRole{{Node: statetest.ID(3)}}}}},
			Values:      []state.GrantValue{{Kind: state.ValueSecret, Name: "token", Exposed: lost}},
		}
		p := &prover{
			assessment: &assessment{Input: Input{State: s, Rotations: []grants.Rotation{{Authority: "db", Exposed: true}}}},
			Loss:       makeLoss(3),
			former:     formerCandidate{certificate: &state.RevokedKey{Time: lost}},
		}

		c.edit(p)
		if got := p.listKnownSecrets(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestG4SummaryNamesTheSharedKey(t *testing.T) {
	d := newDemotion(t, cluster.ReachCandidates)
	d.S.Shared = make([]state.SharedKey, 1)
	d.S.HeadMap().Candidates[0].SSH = []cluster.SSHKey{d.key}

	const want = "it knows the shared SSH key"
	if _, got, _ := d.prove(t); !strings.HasPrefix(got, want) {
		t.Errorf("got the summary %q, want %q", got, want)
	}
}
