package rotation

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

//testsum:norace the package starts no goroutines

func takeStep(l *statetest.Lab, step string) {
	only := &state.OneAuthority{Name: "tls", Stage: l.S.Grants.Authority("tls").DigestStage(), Rotation: state.GrantRotation{Since: l.Now}}
	l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: step, New: makeRoots("new"), Only: only})
}

// TestMissingGroupConfirmsOnePhase: root may create the group at any time, and the service then
// gets a certificate of the root that issues.
func TestMissingGroupConfirmsOnePhase(t *testing.T) {
	l := newLab(t, grants.RenewAutomatic)
	for _, step := range []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire} {
		in := makeInput(l, func(r *rpc.GrantsReport) { r.Grants[0].Missing, r.Grants[0].Cause = true, rpc.GrantCauseGroup })
		takeStep(l, step)
		in.State = l.S
		if p := MakePlan(in); p.Change != nil || len(p.Ask) != 1 {
			t.Errorf("after %s, an earlier answer yields %+v", step, p)
		}
	}
}

// TestNodeWithoutCertificateIsNotAwaited: noded does not ask for a subject that is too long, so only
// its report of that grant has a problem.
func TestNodeWithoutCertificateIsNotAwaited(t *testing.T) {
	l := newLab(t, grants.RenewAutomatic, state.AuthoritiesPrepare)
	config := l.S.Grants.Config
	web, cert := config.Grants[0], *config.Grants[0].Certificate
	cert.CommonName = strings.Repeat("x", 64-len(l.S.NameOf(statetest.ID(1)))) + grants.TemplateName
	web.Certificate = &cert
	config.Grants = []grants.Grant{web}
	l.Do(state.KindGrants, state.GrantsChange{Text: "subject", Was: cluster.DigestOf([]byte("text")), Config: config})
	l.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(1), Name: new("longer-" + l.S.NameOf(statetest.ID(1)))})
	in := makeInput(l, func(r *rpc.GrantsReport) {
		r.Grants[0].Missing, r.Grants[0].Problem = true, "it can get no certificate"
	})
	if got := summarizePlan(MakePlan(in)); got != state.AuthoritiesSwitch {
		t.Errorf("got %s, want the next phase", got)
	}
}

// newDemotion returns the first phase after the demotion of node 2. Both nodes report as change says.
func newDemotion(t *testing.T, mode grants.RenewMode, change func(*rpc.GrantsReport)) Input {
	l, lost := newLab(t, mode), statetest.ID(2)
	l.Add(2)
	l.Promote(2)
	l.Do(state.KindNodeChange, state.NodeChange{Node: lost, Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	takeStep(l, state.AuthoritiesPrepare)
	in := makeInput(l, change)
	report := *in.Answers[statetest.ID(1)].Report
	report.List = l.S.Roster().Node(lost).Grants
	in.Answers[lost] = Answer{Report: &report}
	return in
}

// TestBlockedRestartsCostAFormerCandidateNoTime: it would be cut off as soon as they go on.
func TestBlockedRestartsCostAFormerCandidateNoTime(t *testing.T) {
	in := newDemotion(t, grants.RenewAutomatic, withUnit(rpc.UnitReport{Pending: true, Restart: true, Blocked: true}))
	if p := MakePlan(in); len(p.Delaying) > 0 {
		t.Errorf("while all restarts wait, %v uses up its time", p.Delaying)
	}
	in.Answers[statetest.ID(1)].Report.Units = nil
	if p := MakePlan(in); len(p.Delaying) != 1 {
		t.Errorf("when only its own restart waits, %v uses up its time", p.Delaying)
	}
}

// TestFormerCandidateIsAskedBeforeAStep: otherwise a later master names it as cut off at each step.
func TestFormerCandidateIsAskedBeforeAStep(t *testing.T) {
	in, lost := newDemotion(t, grants.RenewManual, func(*rpc.GrantsReport) {}), statetest.ID(2)
	in.Waited = map[cluster.NodeID]time.Duration{lost: LostPatience}
	for answer, want := range map[Answer]bool{{}: true, {Silent: true}: false} {
		in.Answers[lost] = answer
		if p := MakePlan(in); slices.Contains(p.Ask, lost) != want || len(p.Rotations[0].Awaited) > 0 {
			t.Errorf("%+v: %+v", answer, p)
		}
	}
}

// TestWaitNamesItsCause: the text names few services, and those that wait for the silent node must not
// displace it. A unit with two grants is named once.
func TestWaitNamesItsCause(t *testing.T) {
	l := newLab(t, grants.RenewAutomatic)
	for i := 2; i <= 4; i++ {
		l.Add(i)
	}
	takeStep(l, state.AuthoritiesPrepare)
	in := makeInput(l, withUnit(rpc.UnitReport{Pending: true, Restart: true, Blocked: true}))
	in.Answers[statetest.ID(4)] = Answer{Silent: true}
	r := MakePlan(in).Rotations[0]
	text := r.DescribeWait()
	if !strings.Contains(text, "next root: web.service on node4.lab.test (the node does not answer), web.service on node1") {
		t.Errorf("the cause is not first: %s", text)
	}
	if len(r.Awaited) != 4 || r.Awaited[3].Node != statetest.Name(4) {
		t.Fatalf("the list is not in the order of the nodes: %v", r.Awaited)
	}
	second := r.Awaited[0]
	second.Grant = "second"
	if r.Awaited = append(r.Awaited, second); r.DescribeWait() != text {
		t.Errorf("with a second grant of one unit: %s", r.DescribeWait())
	}
}
