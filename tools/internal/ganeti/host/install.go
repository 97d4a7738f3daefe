package host

import (
	"context"
	"errors"
	"fmt"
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

// hookFiles run on Ganeti's master after each change of the configuration, and after a failover.
// Ganeti drops the result of config-update-post; the hooks of nodes run before it, and Ganeti shows their warnings.
var hookFiles = []string{
	"/etc/ganeti/hooks/config-update-post.d/50-rolekey",
	"/etc/ganeti/hooks/node-modify-post.d/50-rolekey",
	"/etc/ganeti/hooks/node-remove-post.d/50-rolekey",
	"/etc/ganeti/hooks/master-ip-turnup-post.d/50-rolekey",
	addHook,
}

// addHook is missing after an adoption by release 0.4.0 or earlier. That is no defect: no revocation
// depends on it, and the timer of each node installs it.
const addHook = "/etc/ganeti/hooks/node-add-post.d/50-rolekey"

// CompleteHooks installs addHook on a node of a full adoption.
func (l *Local) CompleteHooks(ctx context.Context) error {
	return l.changeFiles(ctx, func() error {
		if l.ReadInstalled() != cluster.GanetiFull {
			return nil
		}
		return writeOwnFile(l.layout.In(addHook), l.renderHook(), 0o755, nil)
	})
}

// ReadInstalled returns the mode of the last Install, or "".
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
	if err := l.UndoDrain(ctx); err != nil { // the timer will not do it any more
		return err
	}
	return l.changeFiles(ctx, func() error {
		return runSteps(
			func() error { return l.placeHooks("") },
			func() error { return l.switchUnits(ctx, "disable", timerUnit, pathUnit) },
			func() error { return atomicfile.Remove(l.layout.In(pinsFile)) },
			func() error { return atomicfile.Remove(l.inState(modeFile)) },
			func() error {
				_, _ = l.runSystemctl(ctx, "reset-failed", serviceUnit) // fails if the unit is not loaded
				return nil
			},
		)
	})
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

// renderHook returns a script that does not fail once the program is gone.
func (l *Local) renderHook() []byte {
	program := safetext.QuoteWordAlways(l.program)
	return []byte("#!/bin/sh\n# Written by \"rolekey ganeti adopt\", and removed by \"rolekey ganeti release\".\n" +
		"[ -x " + program + " ] || exit 0\nexec " + program + " ganeti sync --hook\n")
}

// listDefects names what is missing of an installed mode.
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
