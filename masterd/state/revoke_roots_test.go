package state_test

import (
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestLostGrantEndsWithItsRoot: a revoked certificate is recorded until no service trusts a root
// that may have issued it.
func TestLostGrantEndsWithItsRoot(t *testing.T) {
	steps := []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire}
	for lostAfter, stays := range []bool{false, false, true, true} {
		l := rotating(t)
		takeSteps(l, "second", steps[:lostAfter]...)
		issue(l, 4)
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), DelTags: []string{"db"}})
		takeSteps(l, "second", steps[lostAfter:]...)
		if len(l.S.Revocations.Grants) != 1 {
			t.Fatalf("lost after %d steps: before the services have confirmed: %v", lostAfter, l.S.Revocations.Grants)
		}
		takeSteps(l, "", state.AuthoritiesFinish)
		if got := l.S.Revocations.Grants; (len(got) > 0) != stays {
			t.Errorf("lost after %d steps: after the rotation: %v", lostAfter, got)
		}
		takeSteps(l, "third", state.AuthoritiesReplace, state.AuthoritiesFinish)
		if got := l.S.Revocations.Grants; len(got) > 0 {
			t.Errorf("lost after %d steps: after another root: %v", lostAfter, got)
		}
	}
}

// TestPersonCertificateEndsWithItsRoot, if it is revoked and its root is known.
func TestPersonCertificateEndsWithItsRoot(t *testing.T) {
	l := rotating(t)
	takeSteps(l, "second", state.AuthoritiesReplace)
	former := state.PersonCertificate{Person: "alice", Authority: "services", Root: cluster.DigestOf([]byte("first")), Issued: l.Now, Until: l.Now.Add(time.Hour), Revoked: l.Now}
	assumed := former
	former.Serial[0] = 1
	present, other := former, former
	present.Root, other.Authority = cluster.DigestOf([]byte("second")), "other"
	l.S.Grants.People = []state.PersonCertificate{former, assumed, present, other}
	takeSteps(l, "", state.AuthoritiesFinish)
	if got := l.S.ListPersonCertificates(); !slices.Equal(got, []state.PersonCertificate{assumed, present, other}) {
		t.Errorf("the records are %v", got)
	}
}
