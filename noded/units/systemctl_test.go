package units

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/system"
	"rolekey/noded/system/systemtest"
)

// machine makes a root with a systemctl. The script sees its own folder as $here.
func machine(t *testing.T, script string) paths.Layout {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	for _, dir := range []string{"/run/systemd/system", "/usr/bin"} {
		if err := os.MkdirAll(at.In(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	text := "#!/bin/sh\nhere=${0%/*}; echo \"$*\" >>$here/calls\n" + script
	if err := os.WriteFile(at.In("/usr/bin/systemctl"), []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	return at
}

// reloads counts how often a unit was reloaded, and checks that nothing else was asked for.
func reloads(t *testing.T, at paths.Layout) (n int) {
	t.Helper()
	text, err := os.ReadFile(at.In("/usr/bin/calls"))
	if err != nil {
		t.Fatal(err)
	}
	for l := range strings.Lines(string(text)) {
		switch verb, _, _ := strings.Cut(l, " "); {
		case l == "reload a@1.service\n":
			n++
		case verb != "show" || !strings.HasSuffix(l, " a@1.service\n"):
			t.Errorf("systemctl %q", l)
		}
	}
	return n
}

func TestSystemctl(t *testing.T) {
	for name, c := range map[string]struct {
		script  string
		reloads int
		err     string // a part of it; "": none
	}{
		"runs":               {`[ $1 = reload ] || echo ActiveState=active`, 1, ""},
		"does not run":       {`echo ActiveState=inactive`, 0, ""},
		"waits to run again": {`echo ActiveState=activating; echo SubState=auto-restart`, 0, ""},
		"is missing":         {`echo LoadState=not-found; echo ActiveState=inactive`, 0, "no unit a@1.service"},
		"cannot reload":      {`echo ActiveState=active; echo CanReload=no`, 0, "no ExecReload"},
		"is masked":          {`echo LoadState=masked; echo ActiveState=active; echo CanReload=no`, 0, "because it is masked"},
		"has lost its file":  {`echo LoadState=not-found; echo ActiveState=active; echo CanReload=no`, 0, `load state is "not-found"`},
		"starts":             {`[ $1 = show ] || touch $here/up; if [ -e $here/up ]; then echo ActiveState=active; else echo ActiveState=activating; fi`, 2, ""},
		"always reloads":     {`echo ActiveState=reloading`, attempts, "all the time"},
		"ends meanwhile":     {`[ $1 = show ] || { touch $here/end; exit 1; }; if [ -e $here/end ]; then echo ActiveState=failed; else echo ActiveState=active; fi`, 1, ""},
		"fails":              {`[ $1 = show ] || { printf 'no\n\033[31mwhy'; exit 3; }`, 1, `exit status 3: no \u001b[31mwhy`},
		"no answer":          {`echo no bus >&2; exit 1`, 1, "exit status 1: no bus"},
		"says much":          {`[ $1 = show ] || { head -c 100000 /dev/zero | tr '\0' x; exit 1; }`, 1, "xxx"},
	} {
		t.Run(name, func(t *testing.T) {
			at := machine(t, c.script)
			err := newReload(at)(t.Context(), "a@1.service")
			if (err != nil) != (c.err != "") || err != nil && (!strings.Contains(err.Error(), c.err) || len(err.Error()) > 1200) {
				t.Errorf("error: %v, want %q", err, c.err)
			}
			if n := reloads(t, at); n != c.reloads {
				t.Errorf("%d reloads, want %d", n, c.reloads)
			}
		})
	}
}

// TestEnvironment: systemctl gets nothing of noded's environment and input.
func TestEnvironment(t *testing.T) {
	t.Setenv("SYSTEMD_HOST", "elsewhere")
	at := machine(t, `env >$here/env; pwd >>$here/env; cat >>$here/env`)
	if err := newReload(at)(t.Context(), "a@1.service"); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(at.In("/usr/bin/env"))
	if err != nil || strings.Contains(string(text), "SYSTEMD_HOST") || !strings.Contains(string(text), "LC_ALL=C\n") {
		t.Errorf("%v: %s", err, text)
	}
}

// TestHangingReload: a reload that hangs ends with its context.
func TestHangingReload(t *testing.T) {
	at := machine(t, `[ $1 = show ] || { echo runs >$here/pipe; exec sleep 100; }`)
	pipe := at.In("/usr/bin/pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = os.ReadFile(pipe) // until it runs
	}()
	if err := newReload(at)(ctx, "a@1.service"); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "did not finish") {
		t.Errorf("error: %v", err)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func TestWithoutSystemd(t *testing.T) {
	at := machine(t, "")
	if err := os.Remove(at.In("/run/systemd/system")); err != nil {
		t.Fatal(err)
	}
	if err := newReload(at)(t.Context(), "a.service"); !errors.Is(err, ErrNoSystemd) || cluster.HintOf(err) == "" {
		t.Errorf("error: %v", err)
	}
	if exists(filepath.Join(at.Root, "usr/bin/calls")) {
		t.Error("systemctl was run")
	}
}

func TestBadUnits(t *testing.T) {
	at := machine(t, "")
	r, err := Open(Config{File: filepath.Join(t.TempDir(), "units.json"), Reload: newReload(at)})
	if err != nil {
		t.Fatal(err)
	}
	for _, unit := range []string{"", "--version", "-H x.service", "a.service;id", "a b.service", "../a.service", "a\n.service", "a.target", "a"} {
		if newReload(at)(t.Context(), unit) == nil || r.Need(unit) == nil || len(r.State()) > 0 {
			t.Errorf("%q is accepted", unit)
		}
	}
	if exists(at.In("/usr/bin/calls")) {
		t.Error("systemctl was run")
	}
}

// TestG10OnlyReloadAndTryRestart: a grant can reload or restart the running service that it names,
// nothing else.
func TestG10OnlyReloadAndTryRestart(t *testing.T) {
	at := machine(t, "")
	m := NewManager(at)
	for _, unit := range []string{"a.service", "--force", "a.service b.service", "*.service", "reboot.target"} {
		_, err := m.ShowUnits(t.Context(), unit)
		for _, err := range []error{err, m.ReloadUnit(t.Context(), unit), m.RestartUnit(t.Context(), unit)} {
			if (err == nil) != (unit == "a.service") {
				t.Errorf("%q: %v", unit, err)
			}
		}
	}
	calls, err := os.ReadFile(at.In("/usr/bin/calls"))
	if want := "show " + properties + " a.service\nreload a.service\ntry-restart a.service\n"; err != nil || string(calls) != want {
		t.Errorf("%v: systemctl has run with\n%s", err, calls)
	}
}

func TestParseStatus(t *testing.T) {
	for text, want := range map[string]system.UnitStatus{
		"ActiveState=active Job= InactiveExitTimestampMonotonic=1500": {State: system.UnitActive, Started: 1500 * time.Microsecond},
		"ActiveState=active Job=7 CanReload=no":                       {State: system.UnitActive, Busy: true, CannotReload: true},
		"ActiveState=active MainPID=7 NRestarts=33":                   {State: system.UnitActive, HasMainProcess: true, Restarts: 33},
		"ActiveState=active SubState=exited MainPID=0":                {State: system.UnitActive, NoProcess: true},
		"ActiveState=reloading":                                       {State: system.UnitActive, Busy: true},
		"ActiveState=activating SubState=start":                       {State: system.UnitStarting, Busy: true},
		"ActiveState=deactivating":                                    {State: system.UnitStarting, Busy: true, Stopping: true},
		"ActiveState=inactive Job=7":                                  {State: system.UnitStarting, Busy: true, Stopping: true},
		"ActiveState=activating SubState=auto-restart":                {State: system.UnitStopped, Failed: true},
		"ActiveState=failed":                                          {State: system.UnitStopped, Failed: true},
		"ActiveState=inactive LoadState=masked":                       {State: system.UnitStopped},
		"ActiveState=inactive LoadState=not-found CanReload=no":       {State: system.UnitAbsent},
		"ActiveState=maintenance InactiveExitTimestampMonotonic=-1":   {State: system.UnitUnknown},
	} {
		if got := parseStatus(strings.ReplaceAll(text, " ", "\n")); got != want {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

// TestShowSeveralUnits runs the commands against the systemctl of tests with real processes.
func TestShowSeveralUnits(t *testing.T) {
	s := systemtest.Script{Root: t.TempDir()}
	m, ctx := NewManager(paths.Layout{Root: s.Root}), t.Context()
	if err := errors.Join(
		s.Install("a.service", systemtest.Unit{CannotReload: true}), s.Install("b.service", systemtest.Unit{DiesOnReload: true}),
		m.RestartUnit(ctx, "a.service"), m.ReloadUnit(ctx, "b.service"), m.RestartUnit(ctx, "b.service"),
	); err != nil {
		t.Fatal(err)
	}
	list, err := m.ShowUnits(ctx, "a.service", "c.service", "b.service")
	if err != nil || list[0].State != system.UnitActive || !list[0].CannotReload || list[1].State != system.UnitAbsent || list[2].State != system.UnitStopped {
		t.Fatalf("%+v, %v", list, err)
	}
	if list[0].Started <= list[2].Started || s.CountRestarts("a.service") != 1 || s.CountRestarts("b.service") != 0 || s.CountReloads("b.service") != 1 {
		t.Errorf("the wrong units were touched: %+v", list)
	}
	if _, err := NewManager(machine(t, "echo ActiveState=failed")).ShowUnits(ctx, "a.service", "b.service"); err == nil {
		t.Error("one answer is taken for two units")
	}
}

// newReload returns a function that reloads a running unit with the systemctl below the root of at.
func newReload(at paths.Layout) func(ctx context.Context, unit string) error {
	m := NewManager(at)
	return func(ctx context.Context, unit string) error {
		show := func() system.UnitStatus {
			list, _ := showUnits(ctx, m, unit) // if systemd does not answer, the reload reports why
			return list[0]
		}
		return reloadIfRunning(ctx, unit, show, func() error { return m.ReloadUnit(ctx, unit) })
	}
}
