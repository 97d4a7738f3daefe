package rolesync

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/vcluster"
	"rolekey/tools/ganeti"
)

func (w *world) expectTask(r Result, texts ...string) {
	w.t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(r.Tasks, "\n"), text) {
			w.t.Errorf("got %+v, want a task with %q", r, text)
		}
	}
}

func TestHookReportsItsNodeWhoeverRanFirst(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, takeRole := range map[string]func(*ganeti.Config){
		"demotion": func(c *ganeti.Config) { c.Nodes[2].Candidate = false },
		"drain":    func(c *ganeti.Config) { c.Nodes[2].Drained = true },
		"offline":  func(c *ganeti.Config) { c.Nodes[2].Offline = true },
		"removal":  func(c *ganeti.Config) { c.Nodes = slices.Delete(c.Nodes, 2, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			runWorld(t, 4, func(_ *testing.T, w *world) {
				timer, hook := w.makePasses()
				late := w.Node(4)
				late.PowerOff()
				takeRole(&w.cfg)
				w.cfg.Serial++

				w.expectSilence(hook(2))
				timer()
				w.expectSilence(hook(4))
				w.expectOpen(hook(3), true, "is not yet in force on "+string(late.Name))
				w.expectTask(hook(3), "may still work", string(late.Name)) // the note is gone

				w.Heal()
				late.Start()
				w.Settle()
				w.expectSilence(hook(3))
			})
		})
	}
}

func TestSimultaneousDemotionsReportTheirOwnCopies(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 3, func(t *testing.T, w *world) {
		_, hook := w.makePasses()
		st, _ := w.State()
		key := st.Node(w.Node(3).ID).Keys.SSH[0]
		file := w.Node(1).AuthorizedKeys()
		lines, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, fmt.Appendf(lines, "%s %s copy\n", key.Type, base64.StdEncoding.EncodeToString(key.Blob)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}

		w.setCandidates(1)
		w.expectSilence(hook(2))
		r := hook(3)
		w.expectTask(r, "a line that Rolekey did not write", string(w.Node(1).Name))
	})
}

func TestHookReportsADemotionWhoseOwnHookHasEnded(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(_ *testing.T, w *world) {
		_, hook := w.makePasses()
		w.Node(4).PowerOff()
		w.setCandidates(1, 2)
		w.callAsRoot(http.MethodPut, "/2/ganeti/roles", ListRoles(w.cfg), nil) // as a refused demotion leaves it

		w.expectOpen(hook(2), true, "the demotion of "+string(w.Node(3).Name)+" is not yet in force")
		w.Heal()
		w.Node(4).Start()
	})
}

func TestRemovedMachineGivesLaterDemotionsNoTask(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 4, func(_ *testing.T, w *world) {
		timer, hook := w.makePasses()
		w.Hire("alice")
		w.cfg.Nodes = w.cfg.Nodes[:3]
		w.cfg.Serial++
		w.expectSilence(hook(4))
		w.Must(vcluster.Remove(w.Node(4)))

		w.setCandidates(1, 2)
		w.expectSilence(hook(3))
		w.setCandidates(1)
		w.expectSilence(timer())
		w.expectSilence(hook(2))
	})
}

// fixedList is a master that only lists remaining access, as it does for sync.
type fixedList struct {
	Cluster
	list remaining.List
	err  error
}

func (f fixedList) ListRemaining(context.Context) (remaining.List, error) {
	list := f.list.HidePeople()
	for i := range list {
		list[i].Remedies = nil // JSON has only Remedy
	}
	return list, f.err
}

func TestHookSelectsTheAccessOfItsNode(t *testing.T) {
	cfg := ganeti.Config{Nodes: []ganeti.Node{{Name: "own", Candidate: true}, {Name: "up"}, {Name: "off", Offline: true}}}
	report := func(master fixedList) string {
		r := run{cluster: master, cfg: cfg, target: Target{Name: "own", IsAdded: true}}
		r.reportTarget(t.Context())
		return strings.Join(r.Tasks, "\n")
	}

	for _, c := range []struct {
		holder string
		reason remaining.Reason
		on     cluster.Name
		until  *time.Time
		want   string // empty: no task
	}{
		{"own", remaining.MachineKey, "up", nil, "a key of its own"},
		{"own", remaining.OtherAccount, "up", nil, "rolekey cluster remaining dismiss"},
		{"own", remaining.UnmanagedLine, "off", nil, "did not write"},
		{"own", remaining.RemovedMachine, "gone", nil, "does not expire; on the master: rolekey cluster remaining"},
		{"own", remaining.RemovedMachine, "gone", new(time.Now()), ""},
		{"own", remaining.RemovedMachine, "own", nil, ""},
		{"own", remaining.Unreachable, "off", new(time.Now()), ""},
		{"own", remaining.Unknown, "up", nil, ""},
		{"other", remaining.MachineKey, "own", nil, ""},
	} {
		got := report(fixedList{list: remaining.List{{
			Holder:     remaining.Holder{Kind: remaining.Node, Name: c.holder},
			Credential: remaining.SSHKey,
			Node:       c.on,
			Reason:     c.reason,
			Until:      c.until,
			Remedy:     remaining.FormatDismissal("id"),
		}}})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s of %s on %s: got %q, want %q", c.reason, c.holder, c.on, got, c.want)
		}
	}

	if got := report(fixedList{err: errors.New("no answer")}); !strings.Contains(got, "is not known") {
		t.Errorf("without a list: got %q, want that the access is not known", got)
	}
}

func TestHiddenTextsNameTheirJob(t *testing.T) {
	end := JobEnd{Failure: textform.HiddenText, Findings: finding.List{{Text: textform.HiddenText}}}
	end.explainHidden(7)

	for _, got := range []string{end.Failure, end.Findings[0].Text} {
		if !strings.HasSuffix(got, "rolekey job info 7") {
			t.Errorf("got %q, want the command that shows the job", got)
		}
	}
}

func TestTasksKeepGanetisCommands(t *testing.T) {
	var r run
	r.addTasks(finding.List{{Text: "run /usr/sbin/gnt-node modify, then gnt-node modify"}})
	if want := "run /usr/sbin/gnt-node modify, then rolekey node modify"; !slices.Equal(r.Tasks, []string{want}) {
		t.Errorf("got %q, want %q", r.Tasks, want)
	}
}

func TestRefusedDemotionAdvisesGanetisCommand(t *testing.T) {
	suite.Require(t, suite.Slow)
	runWorld(t, 3, func(_ *testing.T, w *world) {
		w.Node(2).PowerOff()
		w.Pass(time.Minute)
		w.setCandidates(1, 2)
		// The first hook reports the master's refusal. The timer's pass then predicts the refusal.
		for _, isHook := range []bool{true, false} {
			r, _ := w.runPass(isHook)
			w.expectOpen(r, true, "come back: /usr/sbin/gnt-node modify --offline=yes --auto-promote NODE")
		}
	})
}
