package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/safetext"
)

const (
	modeFile    = "mode"
	serviceUnit = "rolekey-ganeti.service"
	timerUnit   = "rolekey-ganeti.timer"
	pathUnit    = "rolekey-ganeti.path"
)

// JobNotePrefix starts the names of the files in the run directory in which "rolekey ganeti sync" records
// the jobs that it has submitted.
const JobNotePrefix = "ganeti-job-"

// hookFiles lists the Ganeti hooks that run "rolekey ganeti sync" on Ganeti's master after each
// configuration change and after a failover.
//
// The hook config-update-post covers all configuration changes, but Ganeti discards that hook's result.
// The node-* hooks are installed as well, because they run earlier and Ganeti shows their warnings to
// the user.
var hookFiles = []string{
	"/etc/ganeti/hooks/config-update-post.d/50-rolekey",
	"/etc/ganeti/hooks/node-modify-post.d/50-rolekey",
	"/etc/ganeti/hooks/node-remove-post.d/50-rolekey",
	"/etc/ganeti/hooks/master-ip-turnup-post.d/50-rolekey",
	addHook,
}

// addHook is the hook that Ganeti runs after adding a node. The hook may be missing in clusters that
// were adopted with Rolekey 0.4.0 or earlier. That is not reported as a defect: revocations work
// without this hook, and the periodic "rolekey ganeti sync" on each node installs the missing file.
const addHook = "/etc/ganeti/hooks/node-add-post.d/50-rolekey"

// CompleteHooks installs the node-add hook, which older Rolekey releases did not install. It does
// nothing unless the node is set up for a full adoption.
func (l *Local) CompleteHooks(ctx context.Context) error {
	return l.changeFiles(ctx, func() error {
		if l.ReadInstalled() != cluster.GanetiFull {
			return nil
		}
		return writeOwnFile(l.layout.In(addHook), l.renderHook(), 0o755, nil)
	})
}

// ReadInstalled returns the adoption mode that Install last set up on this machine, or "" if nothing is
// installed.
func (l *Local) ReadInstalled() cluster.GanetiMode {
	text, _ := readOptional(l.inState(modeFile))
	if mode := cluster.GanetiMode(strings.TrimSpace(string(text))); isMode(mode) {
		return mode
	}
	return ""
}

func isMode(m cluster.GanetiMode) bool {
	return m == cluster.GanetiFull || m == cluster.GanetiPeopleOnly
}

func listUnits(mode cluster.GanetiMode) []string {
	if mode == cluster.GanetiFull {
		return []string{timerUnit, pathUnit}
	}
	return []string{timerUnit}
}

// Install implements ganeti.Machine. It records the mode first, so that Inspect reports what an
// interrupted call has left undone.
func (l *Local) Install(ctx context.Context, mode cluster.GanetiMode) error {
	if !isMode(mode) {
		return fmt.Errorf("install: unknown mode %.20q", mode)
	}
	return l.changeFiles(ctx, func() error {
		return runSteps(
			func() error { return writeOwnFile(l.inState(modeFile), []byte(mode+"\n"), 0o644, nil) },
			func() error { return l.placeHooks(mode) },
			func() error { return l.switchUnits(ctx, "enable", listUnits(mode)...) },
		)
	})
}

// Uninstall implements ganeti.Machine.
func (l *Local) Uninstall(ctx context.Context) error {
	// Reopen Ganeti's job queue now if Rolekey left it drained, because the timer that would do so is
	// about to be disabled.
	if err := l.UndoDrain(ctx); err != nil {
		return err
	}

	return l.changeFiles(ctx, func() error {
		return runSteps(
			func() error { return l.placeHooks("") },
			func() error { return l.switchUnits(ctx, "disable", timerUnit, pathUnit) },
			func() error { return atomicfile.Remove(l.layout.In(pinsFile)) },
			l.removeJobNotes,
			func() error { return atomicfile.Remove(l.inState(modeFile)) },
			func() error {
				_, _ = l.runSystemctl(ctx, "reset-failed", serviceUnit) // fails if the unit is not loaded
				return nil
			},
		)
	})
}

// removeJobNotes deletes the records of the sync's jobs. After a new adoption, their numbers would refer
// to the jobs of another cluster.
func (l *Local) removeJobNotes() (err error) {
	files, _ := os.ReadDir(l.layout.RunDir()) // the directory is missing if the daemons are stopped
	for _, file := range files {
		if strings.HasPrefix(file.Name(), JobNotePrefix) {
			err = errors.Join(err, atomicfile.Remove(filepath.Join(l.layout.RunDir(), file.Name())))
		}
	}
	return err
}

func (l *Local) switchUnits(ctx context.Context, verb string, units ...string) error {
	if _, err := l.runSystemctl(ctx, append([]string{verb, "--now", "--quiet"}, units...)...); err != nil {
		return fmt.Errorf("%s %s: %w", verb, strings.Join(units, " and "), err)
	}
	return nil
}

func (l *Local) placeHooks(mode cluster.GanetiMode) (err error) {
	for _, file := range hookFiles {
		if path := l.layout.In(file); mode == cluster.GanetiFull {
			err = errors.Join(err, writeOwnFile(path, l.renderHook(), 0o755, nil))
		} else {
			err = errors.Join(err, atomicfile.Remove(path))
		}
	}
	return err
}

// renderHook returns the hook script, which runs "rolekey ganeti sync --hook". The script exits
// successfully if the rolekey program has been uninstalled.
func (l *Local) renderHook() []byte {
	program := safetext.QuoteWordAlways(l.program)
	return []byte("#!/bin/sh\n# Written by \"rolekey ganeti adopt\", and removed by \"rolekey ganeti release\".\n" +
		"[ -x " + program + " ] || exit 0\nexec " + program + " ganeti sync --hook\n")
}

// listDefects describes the systemd units, hooks and pinned host keys that the adoption mode requires
// but that are missing or wrong on this machine.
func (l *Local) listDefects(ctx context.Context, mode cluster.GanetiMode) (defects []string) {
	if mode == "" {
		return nil
	}

	for _, unit := range listUnits(mode) {
		if !l.isRunning(ctx, unit) {
			defects = append(defects, unit+" is not enabled, or not active")
		}
	}
	if mode != cluster.GanetiFull {
		return defects
	}

	for _, file := range hookFiles {
		if file != addHook && !isInPlace(l.layout.In(file), l.renderHook(), 0o755) {
			defects = append(defects, "the hook "+file+" is missing or changed")
		}
	}
	return append(defects, l.listPinDefects(ctx)...)
}

func (l *Local) isRunning(ctx context.Context, unit string) bool {
	r, err := l.runSystemctl(ctx, "show", "--property=UnitFileState,ActiveState", unit)
	return err == nil && strings.Contains(r.Stdout, "UnitFileState=enabled\n") && strings.Contains(r.Stdout, "ActiveState=active\n")
}
