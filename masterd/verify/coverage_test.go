package verify

import (
	"errors"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// runAndStore verifies, and stores the failed logins for the next run, as the verify job does.
func (f *field) runAndStore() (ok bool, failed []state.VerifyLogin) {
	f.t.Helper()
	ok, _ = f.run()
	f.lab.S.LastVerify = &state.VerifyResult{FailedLogins: f.report.Coverage.FailedLogins}
	return ok, f.report.Coverage.FailedLogins
}

// breakLogin makes the login from node 2 to node 4 fail, lets verify find that, and returns the login.
func (f *field) breakLogin() []state.VerifyLogin {
	f.t.Helper()
	want := []state.VerifyLogin{{From: statetest.ID(2), To: statetest.ID(4), Address: statetest.Addr(4)}}
	f.logins = func(from, to cluster.NodeID) string {
		return map[bool]string{true: "connect: no route"}[from == want[0].From && to == want[0].To]
	}

	f.opts = allPairs
	if ok, got := f.runAndStore(); ok || !slices.Equal(got, want) {
		f.t.Fatalf("got %t and the failed logins %v, want an error and %v", ok, got, want)
	}
	f.opts = `{}`
	f.failures.Store(0)
	return want
}

func (f *field) setReach(reach cluster.SSHReach) {
	f.lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: &reach}})
	f.publish()
}

func TestFailedLoginIsRepeatedUntilItWorks(t *testing.T) {
	f := newField(t)
	countHandshakes := func() int32 {
		f.handshakes.Store(0)
		f.runAndStore()
		return f.handshakes.Load()
	}
	usual := countHandshakes()

	want := f.breakLogin()
	for run := range 3 { // each candidate has its turn
		if ok, got := f.runAndStore(); ok || !slices.Equal(got, want) {
			t.Errorf("run %d: got %t and the failed logins %v, want an error and %v", run, ok, got, want)
		}
	}
	if n := f.failures.Load(); n > 0 {
		t.Errorf("the repeats have offered %d keys that sshd must refuse", n)
	}

	f.logins = func(_, _ cluster.NodeID) string { return "" }
	if ok, got := f.runAndStore(); !ok || len(got) > 0 {
		t.Errorf("after the repair: got %t and the failed logins %v, want neither an error nor a login", ok, got)
	}
	if got := countHandshakes(); got != usual {
		t.Errorf("a healthy cluster gets %d connections, want %d", got, usual)
	}
}

func TestFailedLoginIsKeptOnlyWhilePermitted(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*field)
		isKept bool
	}{
		"the source is down":    {func(f *field) { f.errs[statetest.ID(2)] = errors.New("down") }, true},
		"the target is down":    {func(f *field) { f.errs[statetest.ID(4)] = errors.New("down") }, true},
		"the source cannot try": {func(f *field) { f.noProbes = map[cluster.NodeID]bool{statetest.ID(2): true} }, true},
		"only the master may":   {func(f *field) { f.setReach(cluster.ReachMaster) }, false},
		"the target is removed": {func(f *field) {
			f.lab.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
			f.publish()
		}, false},
		"no node may, and failing logins are requested": {func(f *field) {
			f.setReach(cluster.ReachNone)
			f.opts = allPairs
		}, false},
	} {
		f := newField(t)
		want := f.breakLogin()
		c.change(f)
		if !c.isKept {
			want = nil
		}
		if _, got := f.runAndStore(); !slices.Equal(got, want) {
			t.Errorf("%s: got the failed logins %v, want %v", name, got, want)
		}
	}
}

func TestMissedNodes(t *testing.T) {
	const offline = 5
	for name, c := range map[string]struct {
		spoil func(*field)
		want  []int
	}{
		"no fault":        {func(*field) {}, []int{offline}},
		"no answer":       {func(f *field) { f.errs[statetest.ID(4)] = errors.New("down") }, []int{4, offline}},
		"a stale map":     {func(f *field) { f.errs[statetest.ID(4)] = cluster.Errorf(cluster.CodeMapStale, "stale") }, []int{4, offline}},
		"locked":          {func(f *field) { f.at(2).MasterdLocked = true }, []int{2, offline}},
		"masterd is down": {func(f *field) { f.at(2).Client = nil }, []int{2, offline}},
	} {
		f := newField(t)
		c.spoil(f)
		f.run()
		isNode := func(id cluster.NodeID, i int) bool { return id == statetest.ID(i) }
		if got := f.report.Coverage.Missed; !slices.EqualFunc(got, c.want, isNode) {
			t.Errorf("%s: got the missed nodes %v, want those numbered %v", name, got, c.want)
		}
	}
}
