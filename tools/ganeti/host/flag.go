package host

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"rolekey/internal/atomicfile"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
)

//go:embed flag.py
var flagScript string

const (
	drainedFile = "drained"
	flagPause   = 50 * time.Millisecond
)

// SetModifySSHSetup implements ganeti.Machine. It runs the script flag.py, which drains Ganeti's job
// queue while it changes the flag. The script reopens the queue even if it fails, receives a signal or
// loses its parent process. If the script is killed outright, UndoDrain reopens the queue later.
func (l *Local) SetModifySSHSetup(ctx context.Context, value bool) error {
	ctx, cancel := context.WithTimeout(ctx, longCall)
	defer cancel()
	lock, err := l.awaitLock(ctx, drainLock)
	if err != nil {
		return err
	}
	defer releaseLock(lock)
	if err := l.setFlag(ctx, lock, value); err != nil {
		return fmt.Errorf("set Ganeti's modify_ssh_setup to %t: %w", value, err)
	}
	return nil
}

func (l *Local) setFlag(ctx context.Context, lock *os.File, value bool) error {
	if err := runSteps(l.checkMaster, func() error { return l.undoDrain(ctx, lock) }); err != nil {
		return err
	}

	hasValue := func() (bool, error) {
		cfg, err := l.ReadConfig(ctx)
		return cfg.ModifySSHSetup == value, err
	}
	if done, err := hasValue(); done || err != nil {
		return err
	}

	return runSteps(
		func() error { return makeDir(l.inState(""), 0o755) },
		func() error {
			return l.keepTimer(ctx, func() error { return l.runFlagScript(ctx, lock, strconv.FormatBool(value)) })
		},
		// Wait for the new value to appear in config.data, which Ganeti's wconfd may write with a
		// delay.
		func() error { return task.Until(ctx, flagPause, hasValue) },
	)
}

func (l *Local) checkMaster() error {
	self, master, namesErr := l.ReadNames()
	version, versionErr := l.readGanetiVersion()
	if err := cmp.Or(namesErr, versionErr, CheckVersion(version)); err != nil {
		return err
	}
	if self != master {
		return fmt.Errorf("this is %s, and Ganeti's master is %s", self, master)
	}
	return nil
}

// keepTimer calls the given function while the systemd timer for "rolekey ganeti sync" is enabled, even
// if Install has not run yet.
//
// The timer is a safeguard for a function that drains Ganeti's job queue. If this process is killed
// while the queue is drained, the next sync reopens the queue with UndoDrain.
func (l *Local) keepTimer(ctx context.Context, do func() error) error {
	if l.isRunning(ctx, timerUnit) {
		return do()
	}
	if err := l.switchUnits(ctx, "enable", timerUnit); err != nil {
		return err
	}
	err := do()
	if l.ReadInstalled() == "" && atomicfile.Missing(l.inState(drainedFile)) {
		err = errors.Join(err, l.switchUnits(context.WithoutCancel(ctx), "disable", timerUnit))
	}
	return err
}

// UndoDrain reopens Ganeti's job queue if an interrupted SetModifySSHSetup has left it drained. It does
// nothing while SetModifySSHSetup is still running.
func (l *Local) UndoDrain(ctx context.Context) error {
	if atomicfile.Missing(l.inState(drainedFile)) {
		return nil
	}
	lock, err := l.tryLock(drainLock)
	if lock == nil {
		return err
	}
	defer releaseLock(lock)
	ctx, cancel := context.WithTimeout(ctx, shortCall)
	defer cancel()
	return l.undoDrain(ctx, lock)
}

func (l *Local) undoDrain(ctx context.Context, lock *os.File) error {
	if atomicfile.Missing(l.inState(drainedFile)) {
		return nil
	}
	return l.runFlagScript(ctx, lock, "undo")
}

// runFlagScript runs flag.py with the given action: "true", "false" or "undo". The script inherits the
// open lock file, so that the lock stays held if the script outlives this process. The script's
// standard error is discarded, because Ganeti's library logs parts of the cluster configuration there.
func (l *Local) runFlagScript(ctx context.Context, lock *os.File, action string) error {
	marker := l.inState(drainedFile)
	cmd := newCommand(ctx, l.layout.In("/usr/bin/python3"), "-I", "-B", "-", l.layout.In(ganetiLibrary), marker, action)
	cmd.ExtraFiles = []*os.File{lock}
	r, err := captureOutput(ctx, cmd, []byte(flagScript))
	if err == nil && r.Code != 0 {
		err = errors.New(cmp.Or(safetext.Line(strings.TrimSpace(r.Stdout)), fmt.Sprintf("python3 ended with exit code %d", r.Code)))
	}
	if err != nil && atomicfile.Exists(marker) {
		return fmt.Errorf("%w; Ganeti's job queue may still be drained: run \"/usr/sbin/gnt-cluster queue undrain\" on its master", err)
	}
	return err
}
