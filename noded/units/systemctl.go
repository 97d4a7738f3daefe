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
	"rolekey/noded/system"
)

// ErrNoSystemd says that this machine does not run systemd, such as in a container.
var ErrNoSystemd = system.ErrNoSystemd

// NewManager returns a system.UnitManager that runs the systemctl program below the given layout's root
// directory.
func NewManager(at paths.Layout) system.UnitManager { return systemctl{at} }

// showUnits returns one status for each of units. If the query fails, it returns the error and the
// state Unknown for each.
func showUnits(ctx context.Context, m system.UnitManager, units ...string) ([]system.UnitStatus, error) {
	list, err := m.ShowUnits(ctx, units...)
	if err != nil {
		return slices.Repeat([]system.UnitStatus{{State: system.UnitUnknown}}, len(units)), err
	}
	return list, nil
}

// systemctl implements system.UnitManager by running systemctl(1).
type systemctl struct{ at paths.Layout }

const properties = "--property=LoadState,ActiveState,SubState,CanReload,Job,Result,MainPID,NRestarts," +
	"InactiveExitTimestampMonotonic,ActiveEnterTimestampMonotonic"

func (systemctl) ReadBootID() string           { return system.ReadBootID() }
func (systemctl) ReadMonotonic() time.Duration { return system.ReadMonotonic() }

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

func (c systemctl) ShowUnits(ctx context.Context, units ...string) (list []system.UnitStatus, err error) {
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

// parseStatus parses the output of "systemctl show" for one unit.
func parseStatus(block string) system.UnitStatus {
	p := map[string]string{}
	for line := range strings.SplitSeq(block, "\n") {
		key, value, _ := strings.Cut(line, "=")
		p[key] = value
	}

	s := system.UnitStatus{CannotReload: p["CanReload"] == "no", Busy: p["Job"] != "" && p["Job"] != "0"}
	s.Started = parseMicroseconds(p["InactiveExitTimestampMonotonic"])
	s.Activated = parseMicroseconds(p["ActiveEnterTimestampMonotonic"])
	s.HasMainProcess = p["MainPID"] != "" && p["MainPID"] != "0"
	s.NoProcess = p["SubState"] == "exited"
	s.Restarts, _ = strconv.Atoi(p["NRestarts"]) // stays 0 before systemd 235, which lacks NRestarts

	switch active := p["ActiveState"]; {
	case active == "active":
		s.State = system.UnitActive
		if p["LoadState"] != "loaded" {
			s.BadLoadState = p["LoadState"]
		}
	case active == "reloading", active == "refreshing":
		s.State, s.Busy = system.UnitActive, true
	case p["LoadState"] == "not-found":
		return system.UnitStatus{State: system.UnitAbsent}
	case strings.Contains(p["SubState"], "auto-restart"):
		s.State, s.Failed = system.UnitStopped, true
	case active == "activating", active == "deactivating":
		s.State = system.UnitStarting
		s.Busy = true
		s.Stopping = active == "deactivating"
	case active != "inactive" && active != "failed":
		s.State = system.UnitUnknown
	case s.Busy: // the unit's start is queued and waits for other units
		s.State, s.Stopping = system.UnitStarting, true
	default:
		s.State = system.UnitStopped
		s.Failed = active == "failed"
		s.StartLimit = s.Failed && p["Result"] == "start-limit-hit"
	}

	return s
}

func parseMicroseconds(text string) time.Duration {
	micros, _ := strconv.ParseUint(text, 10, 53) // unparsable text gives 0, which means an unknown time
	return time.Duration(micros) * time.Microsecond
}

// maxOutput is how much of systemctl's output is kept for each unit.
const maxOutput = 1000

// runCommand runs systemctl and returns the beginning of its output.
func (c systemctl) runCommand(ctx context.Context, args []string, units ...string) (string, error) {
	if err := checkUnits(units); err != nil {
		return "", err
	}
	program := system.FindProgram(c.at, "systemctl")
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
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		// ErrWaitDelay means that systemctl succeeded, but a process that it started still holds its
		// output open.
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
