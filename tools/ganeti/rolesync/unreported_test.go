package rolesync

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
	"rolekey/tools/ganeti"
)

// makePasses returns functions that run the timer of one machine, and its hook for a command about a node.
func (w *world) makePasses() (timer func() Result, hook func(node int) Result) {
	notes := Unreported(w.t.TempDir())
	runPass := func(p Pass) Result {
		p.Machine = w
		p.Self = w.cfg.Master
		p.Unreported = notes

		_, r, err := p.Run(w.t.Context())
		if err != nil {
			w.t.Fatal(err)
		}
		return r
	}

	timer = func() Result { return runPass(Pass{Timer: true}) }
	hook = func(node int) Result {
		return runPass(Pass{Hook: true, MayDemote: true, Target: Target{Name: w.Node(node).Name}})
	}
	return timer, hook
}

func (w *world) expectSilence(r Result) {
	w.t.Helper()
	if len(r.Open)+len(r.Tasks) > 0 {
		w.t.Errorf("got %+v, want nothing open and no tasks", r)
	}
}

func TestHookReportsWhatTheTimerHasCopied(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(_ *testing.T, w *world) {
		timer, hook := w.makePasses()
		w.setCandidates(1, 2, 4)
		w.expectSilence(timer())
		w.expectSilence(hook(3))
		w.Settle()

		down := w.Node(3)
		w.runRootJob(http.MethodPost, "/2/nodes/"+string(down.Name)+"/modify", wire.NodeModify{Drained: new(true)})
		down.PowerOff()
		w.setCandidates(1, 2, 3)
		timer()
		timer()
		r := hook(4)
		w.expectOpen(r, true, "the demotion of "+string(w.Node(4).Name)+" is not yet in force on "+string(down.Name))
		w.expectOpen(r, false, "rolekey node modify --drained=no "+string(down.Name))
		w.expectSilence(hook(2))

		w.setCandidates(1)
		w.expectOpen(timer(), true, "not yet in force")
		w.Heal()
		down.Start()
		w.Settle()
		w.Pass(25 * time.Second) // until the master has heard of it
		w.expectSilence(hook(2))
	})
}

func TestNoteOfALostJobDoesNotDelayTheHook(t *testing.T) {
	runWorld(t, 4, func(t *testing.T, w *world) {
		notes := Unreported(t.TempDir())
		notes.noteJob(syncJob{ID: 999, Kind: demotionJob, Node: w.Node(3).Name})
		w.setCandidates(1, 2, 4)

		began := time.Now()
		hook := Pass{Hook: true, MayDemote: true, Target: Target{Name: w.Node(3).Name}, Machine: w, Self: w.cfg.Master, Unreported: notes}
		_, r, err := hook.Run(t.Context())
		if took := time.Since(began); err != nil || took > 10*time.Second {
			t.Errorf("got %v after %s, want success within seconds", err, took)
		}

		w.expectSilence(r)
		if left := notes.listJobs(); slices.ContainsFunc(left, func(job syncJob) bool { return job.ID == 999 }) {
			t.Errorf("got the notes %v, want none of job 999", left)
		}
	})
}

func TestTimerChecksARefusedDemotionWithoutAJob(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, stop := range map[string]func(*world){
		"dead":       func(w *world) { w.Node(2).PowerOff() },
		"no masterd": func(w *world) { w.Node(2).StopMasterd() },
	} {
		t.Run(name, func(t *testing.T) {
			runWorld(t, 3, func(t *testing.T, w *world) {
				timer, hook := w.makePasses()
				stop(w)
				w.Pass(25 * time.Second)
				w.setCandidates(1, 2)
				w.expectOpen(hook(3), true, "hint: Bring "+string(w.Node(2).Name)+" back")

				before, _ := w.State()
				w.expectOpen(timer(), true, "bring "+string(w.Node(2).Name)+" back")
				if after, _ := w.State(); after.NextJob != before.NextJob {
					t.Errorf("got %d new jobs, want none", after.NextJob-before.NextJob)
				}

				w.Heal()
				if w.Node(2).Up() {
					w.Node(2).Crash()
				}
				w.Node(2).Start()
				w.Settle()
				w.Pass(25 * time.Second) // until the master has heard of it
				w.expectSilence(timer())
				w.expectCandidates(1, 2)
			})
		})
	}
}

func TestWarningsArePassedOnUnlessListed(t *testing.T) {
	r := run{cfg: ganeti.Config{Nodes: []ganeti.Node{{Name: "online"}, {Name: "offline", Offline: true}}}}
	for _, c := range []struct {
		code finding.Code
		node string
		want bool
	}{
		{"remaining-machine-key", "online", true},
		{"of-a-later-release", "offline", true},
		{"remaining-offline", "online", true},
		{"remaining-offline", "offline", false},
		{"roots-rotating", "online", false},
	} {
		f := finding.Finding{Code: c.code, Severity: finding.Warning, Subjects: finding.AboutNode(c.node, "")}
		if got := r.needsAttention(f); got != c.want {
			t.Errorf("%s on %s: got %t, want %t", c.code, c.node, got, c.want)
		}
	}
}
