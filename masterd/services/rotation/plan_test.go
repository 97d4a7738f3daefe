package rotation

import (
	"strings"
	"testing"
	"time"
	"unicode"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

const unit = "web.service"

func makeRoots(name string) []state.NewRoot {
	return []state.NewRoot{{Authority: "tls", Cert: []byte(name), Key: cluster.NewSecret([]byte(name))}}
}

func digestRoots(names ...string) (roots []cluster.Digest) {
	for _, name := range names {
		roots = append(roots, cluster.DigestOf([]byte(name)))
	}
	return roots
}

// newLab has one node with a certificate of root "old", which ends in an hour, and then takes the steps.
func newLab(t *testing.T, mode grants.RenewMode, steps ...string) *statetest.Lab {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
	cert := &grants.Certificate{Authority: "tls", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}
	l.Do(state.KindGrants, state.GrantsChange{Text: "text", New: makeRoots("old"), Was: cluster.DigestOf(nil), Config: grants.Config{
		Authorities: []string{"tls"}, Renew: map[string]grants.RenewMode{"tls": mode},
		Grants: []grants.Grant{{Name: "web", To: []string{grants.ToAll}, Certificate: cert, Reload: unit}},
	}})
	l.Do(state.KindGrantIssue, state.GrantIssue{Node: statetest.ID(1), Number: 1, Until: l.Now.Add(time.Hour), List: l.S.GrantsOf(statetest.ID(1)).Digest()})
	for _, step := range steps {
		only := &state.OneAuthority{Name: "tls", Stage: l.S.Grants.Authority("tls").DigestStage(), Rotation: state.GrantRotation{Since: l.Now}}
		l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: step, New: makeRoots("new"), Only: only})
	}
	return l
}

// makeInput has the report of a node that follows the map, as change leaves it.
func makeInput(l *statetest.Lab, change func(*rpc.GrantsReport)) Input {
	id := statetest.ID(1)
	r := &rpc.GrantsReport{Trust: l.S.Roster().Settings().Grants, List: l.S.Roster().Node(id).Grants, Grants: []rpc.GrantReport{{Name: "web"}}}
	a := l.S.Grants.Authority("tls")
	r.Roots = []rpc.RootsReport{{Grant: "web", Issuer: cluster.DigestOf(a.Roots[0].Cert)}}
	for _, root := range a.Roots {
		r.Roots[0].Trusted = append(r.Roots[0].Trusted, cluster.DigestOf(root.Cert))
	}
	change(r)
	return Input{State: l.S, Now: l.Now, Answers: map[cluster.NodeID]Answer{id: {Report: r}}, Notes: FollowNotes(nil, l.S, l.Now)}
}

func withRoots(issuer string, trusted ...string) func(*rpc.GrantsReport) {
	return func(r *rpc.GrantsReport) {
		r.Roots = []rpc.RootsReport{{Grant: "web", Trusted: digestRoots(trusted...), Issuer: digestRoots(issuer)[0]}}
	}
}

func withUnit(u rpc.UnitReport) func(*rpc.GrantsReport) {
	u.Unit = unit
	return func(r *rpc.GrantsReport) { r.Units = []rpc.UnitReport{u} }
}

// summarizePlan returns the step, or else what keeps it.
func summarizePlan(p Plan) string {
	switch {
	case p.Change != nil:
		return p.Change.Step
	case p.Pending:
		return "pending"
	case p.Rotations[0].NeedsStep:
		return "root"
	case p.Failed:
		return "failed"
	}
	return "nothing"
}

func TestWhatConfirmsAPhase(t *testing.T) {
	steps := []string{state.AuthoritiesPrepare, state.AuthoritiesSwitch, state.AuthoritiesRetire}
	for name, c := range map[string]struct {
		phase  int
		report func(*rpc.GrantsReport)
		want   string
	}{
		"next root":            {1, withRoots("old", "old", "new"), state.AuthoritiesSwitch},
		"another next root":    {1, withRoots("old", "old", "other"), "pending"},
		"old certificate":      {2, withRoots("old", "new", "old"), "pending"},
		"new certificate":      {2, withRoots("new", "new", "old"), state.AuthoritiesRetire},
		"former root":          {3, withRoots("new", "new", "old"), "pending"},
		"no former root":       {3, withRoots("new", "new"), state.AuthoritiesFinish},
		"no roots on disk":     {1, func(r *rpc.GrantsReport) { r.Roots = nil }, "pending"},
		"reload runs":          {1, withUnit(rpc.UnitReport{Pending: true}), "pending"},
		"reload failed":        {3, withUnit(rpc.UnitReport{Problem: "exit status 1"}), "failed"},
		"restart is blocked":   {1, withUnit(rpc.UnitReport{Pending: true, Restart: true, Blocked: true}), "failed"},
		"no systemd":           {1, withUnit(rpc.UnitReport{Manual: true}), "root"},
		"no systemd, dropped":  {3, withUnit(rpc.UnitReport{Manual: true}), state.AuthoritiesFinish},
		"nothing about it":     {1, func(r *rpc.GrantsReport) { r.Grants, r.Roots = nil, nil }, "pending"},
		"other list of grants": {1, func(r *rpc.GrantsReport) { r.List[0]++; r.Problem = "disk full" }, "failed"},
		"no group, no files": {2, func(r *rpc.GrantsReport) {
			r.Grants[0].Missing, r.Grants[0].Cause, r.Roots = true, rpc.GrantCauseGroup, nil
		}, state.AuthoritiesRetire},
	} {
		if got := summarizePlan(MakePlan(makeInput(newLab(t, grants.RenewAutomatic, steps[:c.phase]...), c.report))); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// TestOrderMovesOneStage: a step that was meant for an earlier root moves nothing.
func TestOrderMovesOneStage(t *testing.T) {
	l := newLab(t, grants.RenewManual, state.AuthoritiesPrepare)
	order := Order{Steps: map[string]cluster.Digest{"tls": l.S.Grants.Authority("tls").DigestStage()}}
	for _, want := range []string{state.AuthoritiesSwitch, "root"} {
		in := makeInput(l, func(*rpc.GrantsReport) {})
		in.Order = order
		if got := summarizePlan(MakePlan(in)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
		l.Do(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesSwitch})
	}
}

// TestFormerRootLeavesWithItsLastCertificate, unless root takes the steps.
func TestFormerRootLeavesWithItsLastCertificate(t *testing.T) {
	for mode, want := range map[grants.RenewMode]string{grants.RenewAutomatic: state.AuthoritiesRetire, grants.RenewManual: "root"} {
		in := makeInput(newLab(t, mode, state.AuthoritiesPrepare, state.AuthoritiesSwitch), withUnit(rpc.UnitReport{Problem: "exit status 1"}))
		if p := MakePlan(in); p.Change != nil {
			t.Errorf("%s: before the end: %+v", mode, p.Change)
		}
		in.Now = in.Now.Add(time.Hour)
		if got := summarizePlan(MakePlan(in)); got != want {
			t.Errorf("%s: %s, want %s", mode, got, want)
		}
	}
}

func TestWhatANodeSaysStaysAShortLine(t *testing.T) {
	l := newLab(t, grants.RenewAutomatic, state.AuthoritiesPrepare)
	line := MakePlan(makeInput(l, withUnit(rpc.UnitReport{Problem: strings.Repeat("\x1b[2J\n\u202e", 1<<16)}))).Rotations[0].String()
	if len(line) > 1000 || strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) }) {
		t.Errorf("%d bytes: %.700q", len(line), line)
	}
}

// TestRecoveredStateCutsNobodyOff: it adopts what the nodes trust if it can, and replaces the roots
// by itself only if no service has a valid certificate.
func TestRecoveredStateCutsNobodyOff(t *testing.T) {
	trust := func(root string) *grants.Trust {
		return &grants.Trust{Authorities: []grants.Authority{{Name: "tls", Roots: [][]byte{[]byte(root)}, Revoked: grants.Revocations{Number: 99}}}}
	}
	for name, c := range map[string]struct {
		held, newest *grants.Trust
		report       func(*rpc.GrantsReport)
		want         string
	}{
		"key is known":  {trust("old"), trust("old"), func(*rpc.GrantsReport) {}, state.AuthoritiesAdopt},
		"key is lost":   {trust("lost"), trust("lost"), func(*rpc.GrantsReport) {}, "root"},
		"forged":        {trust("lost"), trust("old"), func(*rpc.GrantsReport) {}, "root"},
		"nothing said":  {trust("lost"), nil, func(r *rpc.GrantsReport) { r.Grants, r.Roots = nil, nil }, "failed"},
		"no files":      {trust("lost"), nil, func(r *rpc.GrantsReport) { *r = rpc.GrantsReport{} }, state.AuthoritiesReplace},
		"all has ended": {trust("lost"), trust("lost"), func(r *rpc.GrantsReport) { r.Grants[0].Ends = time.Unix(1, 0) }, state.AuthoritiesReplace},
	} {
		l := newLab(t, grants.RenewAutomatic)
		l.S.Grants.Held = c.held.Digest()
		in := makeInput(l, c.report)
		in.Newest = c.newest
		if p := MakePlan(in); summarizePlan(p) != c.want || !p.Rotations[0].Recovered {
			t.Errorf("%s: %+v, want %s", name, p, c.want)
		}
	}
}

func TestJumpAheadMovesNoRoot(t *testing.T) {
	for _, steps := range [][]string{nil, {state.AuthoritiesPrepare}, {state.AuthoritiesPrepare, state.AuthoritiesSwitch}} {
		l := newLab(t, grants.RenewAutomatic, steps...)
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: clocks.Level})
		roots := l.S.Grants.Authority("tls").Roots
		for i := range roots {
			root, err := MakeRoot(l.S, "tls", l.Now)
			if err != nil {
				t.Fatal(err)
			}
			roots[i].Cert = root.Cert.Raw
		}
		const year = 366 * 24 * time.Hour
		for _, c := range []struct{ jump, ran time.Duration }{{0, time.Second}, {11 * year, time.Minute}, {0, 11 * year}} {
			l.Now, l.Running = l.Now.Add(c.jump), l.Running+c.ran
			l.Do(state.KindTick, state.Tick{})
			p := MakePlan(makeInput(l, withUnit(rpc.UnitReport{Problem: "exit status 1"})))
			if (p.Change != nil) != (c.ran > year) {
				t.Errorf("after %q, %+v: %+v", steps, c, p.Change)
			}
		}
		root, err := MakeRoot(l.S, "tls", l.Now)
		if err != nil || root.Cert.NotBefore.Year() != 1970 || isOld(&state.GrantRoot{Cert: root.Cert.Raw}, l.Now) {
			t.Errorf("a new root depends on the date, or is old: %v", err)
		}
	}
}
