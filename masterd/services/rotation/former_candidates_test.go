package rotation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// recoverWithService returns a cluster that was recovered on node 1. The former candidate 2 has a certificate
// of the root "old" by the given selector.
func recoverWithService(t *testing.T, selector string) *statetest.Lab {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelAwaitedPromotion})
	l.Add(2)
	l.Promote(2)

	cert := &grants.Certificate{Authority: "tls", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
	l.Do(state.KindGrants, state.GrantsChange{Text: "text", New: makeRoots("old"), Was: cluster.DigestOf(nil), Config: grants.Config{
		Authorities: []string{"tls"},
		Grants:      []grants.Grant{{Name: "web", To: []string{selector}, Certificate: cert, Reload: unit}},
	}})
	l.Do(state.KindGrantIssue, state.GrantIssue{Node: statetest.ID(2), Number: 1, Until: l.Now.Add(time.Hour), List: l.S.GrantsOf(statetest.ID(2)).Digest()})

	r := state.Revival{Self: statetest.ID(1), Roster: l.S.Roster(), Gossip: cluster.NewSecret(make([]byte, 32)), Issued: l.Now.Add(time.Second)}
	for _, e := range l.S.Chain {
		r.Maps = append(r.Maps, e.Payload)
	}

	var err error
	if l.S, err = state.Recover(l.S, r); err != nil {
		t.Fatal(err)
	}
	return l
}

// makeInputOfBoth is like makeInput, and adds the report of node 2, as change leaves it.
func makeInputOfBoth(l *statetest.Lab, first, change func(*rpc.GrantsReport)) Input {
	in := makeInput(l, first)
	r := *in.Answers[statetest.ID(1)].Report
	r.List = l.S.Roster().Node(statetest.ID(2)).Grants
	change(&r)
	in.Answers[statetest.ID(2)] = Answer{Report: &r}
	return in
}

// Dropping the old root would stop the service, so the rotation waits, and says how to end the wait.
func TestRotationWaitsForWithheldCertificate(t *testing.T) {
	l := recoverWithService(t, grants.ToCandidates)
	for _, step := range []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch} {
		a := l.S.Grants.Authority("tls")
		only := &state.OneAuthority{Name: "tls", Stage: a.DigestStage(), Rotation: *a.Rotation}
		l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: step, New: makeRoots("new"), Only: only})
	}

	p := MakePlan(makeInputOfBoth(l, withRoots("new", "new", "old"), withRoots("old", "new", "old")))
	if p.Change != nil {
		t.Fatalf("the rotation takes the step %s", p.Change.Step)
	}

	r := p.Rotations[0]
	if !r.Exposed || !strings.Contains(r.String(), "withheld") {
		t.Errorf("the rotation is %q, exposed: %t", r, r.Exposed)
	}
	for _, command := range []string{"gnt-node promote", "gnt-node demote", "gnt-node remove"} {
		if !slices.ContainsFunc(r.Repairs, func(m finding.Remedy) bool { return strings.HasPrefix(m.Command, command) }) {
			t.Errorf("%s is not among %+v", command, r.Repairs)
		}
	}
}

func TestReplacementCutsOffWithheldCertificate(t *testing.T) {
	for selector, want := range map[string]int{grants.ToCandidates: 1, grants.ToAll: 0} {
		old := withRoots("old", "old")
		if got := ListCutOff(makeInputOfBoth(recoverWithService(t, selector), old, old), "tls"); len(got) != want {
			t.Errorf("%s: got %+v, want %d services", selector, got, want)
		}
	}
}
