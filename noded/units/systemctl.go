package units

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/internal/unitctl"
	"rolekey/noded/internal/systemd"
)

// ErrNoSystemd says that this machine does not run systemd, such as in a container.
var ErrNoSystemd = unitctl.ErrNoSystemd

// Systemctl has systemd reload a unit. A unit that does not run needs no reload, because it
// reads its files when it starts.
//
// Deprecated: Rolekey does not use it.
func Systemctl(ctx context.Context, unit string) error { return In(paths.Layout{})(ctx, unit) }

// In returns Systemctl for a machine whose files are below another root, such as a node of a
// development cluster. It runs only a systemctl that is below that root.
func In(at paths.Layout) func(ctx context.Context, unit string) error {
	m := NewManager(at)
	return func(ctx context.Context, unit string) error {
		show := func() unitctl.Status {
			list, _ := showUnits(ctx, m, unit) // the reload tells why systemd does not answer
			return list[0]
		}
		return reloadIfRunning(ctx, unit, show, func() error { return m.ReloadUnit(ctx, unit) })
	}
}

// NewManager returns the systemd of the machine whose files are below a root.
func NewManager(at paths.Layout) unitctl.Manager { return systemctl{at} }

// showUnits returns a status for each unit, also after an error.
func showUnits(ctx context.Context, m unitctl.Manager, units ...string) ([]unitctl.Status, error) {
	list, err := m.ShowUnits(ctx, units...)
	if err != nil {
		return slices.Repeat([]unitctl.Status{{State: unitctl.Unknown}}, len(units)), err
	}
	return list, nil
}

// systemctl is a unitctl.Manager that runs the program of that name.
type systemctl struct{ at paths.Layout }

const properties = "--property=LoadState,ActiveState,SubState,CanReload,Job,Result,MainPID,NRestarts," +
	"InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic"

func (systemctl) ReadBootID() string           { return systemd.ReadBootID() }
func (systemctl) ReadMonotonic() time.Duration { return systemd.ReadMonotonic() }

func (c systemctl) ReloadUnit(ctx context.Context, unit string) error {
	_, err := c.runCommand(ctx, []string{"reload"}, unit)
	return err
}

func (c systemctl) ResetUnit(ctx context.Context, unit string) error {
	_, err := c.runCommand(ctx, []string{"reset-failed"}, unit)
	return err
}

func (c systemctl) RestartUnit(ctx context.Context, unit string) error {
	_, err := c.runCommand(ctx, []string{"try-restart"}, unit)
	return err
}

func (c systemctl) ShowUnits(ctx context.Context, units ...string) (list []unitctl.Status, err error) {
	out, err := c.runCommand(ctx, []string{"show", properties}, units...)
	if err != nil {
		return nil, err
	}
	for block := range strings.SplitSeq(out, "\n\n") {
		list = append(list, parseStatus(block))
	}
	if len(list) != len(units) {
		return nil, fmt.Errorf("systemctl show describes %d units instead of %d", len(list), len(units))
	}
	return list, nil
}

// parseStatus reads the properties of one unit.
func parseStatus(block string) unitctl.Status {
	p := map[string]string{}
	for line := range strings.SplitSeq(block, "\n") {
		key, value, _ := strings.Cut(line, "=")
		p[key] = value
	}

	s := unitctl.Status{CannotReload: p["CanReload"] == "no", Busy: p["Job"] != "" && p["Job"] != "0"}
	s.Started = parseMicroseconds(p["InactiveExitTimestampMonotonic"])
	s.Activated = parseMicroseconds(p["ActiveEnterTimestampMonotonic"])
	s.HasMainProcess = p["MainPID"] != "" && p["MainPID"] != "0"
	s.NoProcess = p["SubState"] == "exited"
	s.Restarts, _ = strconv.Atoi(p["NRestarts"]) // systemd before 235 does not count them

	switch active := p["ActiveState"]; {
	case active == "active":
		s.State = unitctl.Active
	case active == "reloading", active == "refreshing":
		s.State, s.Busy = unitctl.Active, true
	case p["LoadState"] == "not-found":
		return unitctl.Status{State: unitctl.Absent}
	case strings.Contains(p["SubState"], "auto-restart"):
		s.State, s.Failed = unitctl.Stopped, true
	case active == "activating", active == "deactivating":
		s.State = unitctl.Starting
		s.Busy = true
		s.Stopping = active == "deactivating"
	case active != "inactive" && active != "failed":
		s.State = unitctl.Unknown
	case s.Busy: // its start waits for other units
		s.State, s.Stopping = unitctl.Starting, true
	default:
		s.State = unitctl.Stopped
		s.Failed = active == "failed"
		s.StartLimit = s.Failed && p["Result"] == "start-limit-hit"
	}

	return s
}

func parseMicroseconds(text string) time.Duration {
	micros, _ := strconv.ParseUint(text, 10, 53) // 0 stands for an unknown time
	return time.Duration(micros) * time.Microsecond
}

// maxOutput is how much of systemctl's output is kept for each unit.
const maxOutput = 1000

// runCommand runs systemctl and returns the beginning of its output.
func (c systemctl) runCommand(ctx context.Context, args []string, units ...string) (string, error) {
	if err := checkUnits(units); err != nil {
		return "", err
	}
	program := systemd.FindProgram(c.at, "systemctl")
	if program == "" {
		return "", ErrNoSystemd
	}

	out := &head{left: maxOutput * len(units)}
	complaint := &head{left: maxOutput}
	cmd := exec.CommandContext(ctx, program, slices.Concat(args, units)...)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}
	cmd.Dir = "/"
	cmd.Stdout = out
	cmd.Stderr = complaint
	cmd.WaitDelay = time.Second

	switch err := cmd.Run(); {
	case err == nil, errors.Is(err, exec.ErrWaitDelay): // it has ended; a process that it started has not
		return out.String(), nil
	case ctx.Err() != nil:
		return "", fmt.Errorf("systemctl %s %s did not finish: %w", args[0], units[0], ctx.Err())
	default:
		said := safetext.Text(cmp.Or(complaint.String(), out.String()))
		return "", fmt.Errorf("systemctl %s %s: %w: %s", args[0], units[0], err, strings.ReplaceAll(said, "\n", " "))
	}
}

func checkUnits(units []string) error {
	for _, name := range units {
		if err := grants.CheckUnit(name); err != nil {
			return err
		}
	}
	return nil
}

// head keeps the beginning of what is written to it.
type head struct {
	text strings.Builder
	left int
}

func (h *head) Write(b []byte) (int, error) {
	n := min(len(b), h.left)
	h.text.Write(b[:n])
	h.left -= n
	return len(b), nil
}

func (h *head) String() string { return strings.TrimSpace(h.text.String()) }
