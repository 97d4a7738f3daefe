package systemd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"rolekey/internal/safetext"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
)

// killRounds is how often the scopes are searched for processes that forked meanwhile.
const killRounds = 8

// StopSessions sends SIGTERM to the processes of the sessions except Ganeti's, and does not wait.
// "loginctl terminate-session" does nothing to a session whose leader has ended.
func (h *Host) StopSessions(ctx context.Context, ids []string) error {
	whole, _, err := h.signalOneByOne(ctx, ids, syscall.SIGTERM)
	return errors.Join(err, h.controlScopes(ctx, whole, "stop", "--no-block"))
}

// KillSessions sends SIGKILL to the processes of the sessions except Ganeti's.
func (h *Host) KillSessions(ctx context.Context, ids []string) error {
	whole, signaled, err := h.signalOneByOne(ctx, ids, syscall.SIGKILL)
	for round := 1; round < killRounds && signaled > 0 && err == nil; round++ {
		_, signaled, err = h.signalOneByOne(ctx, ids, syscall.SIGKILL)
	}
	return errors.Join(err, h.controlScopes(ctx, whole, "kill", "--signal=SIGKILL"))
}

// signalOneByOne signals the processes in panes, and those in the scopes that also have some of
// Ganeti's, and counts them. It returns the sessions whose scopes systemd may end as a whole.
func (h *Host) signalOneByOne(ctx context.Context, ids []string, sig syscall.Signal) (whole []string, signaled int, err error) {
	found, err := h.groupByScope(proctable.FindLook(ctx))
	if err != nil {
		return nil, 0, err
	}
	for _, id := range ids {
		inPanes, _ := h.omitGaneti(h.listPaneProcesses(found, id))
		signaled += h.signalProcesses(inPanes, sig)
		if others, hasGaneti := h.omitGaneti(found.sessions[id]); hasGaneti {
			signaled += h.signalProcesses(others, sig)
		} else if len(others) > 0 {
			whole = append(whole, id)
		}
	}
	return whole, signaled, nil
}

// signalProcesses signals the processes that still exist, and returns their number.
func (h *Host) signalProcesses(list []processes.Process, sig syscall.Signal) (signaled int) {
	for _, p := range list {
		if h.proc.SendSignal(p, sig) {
			signaled++
		}
	}
	return signaled
}

func (h *Host) controlScopes(ctx context.Context, ids []string, args ...string) error {
	if len(ids) == 0 {
		return nil
	}
	for _, id := range ids {
		args = append(args, "session-"+id+".scope")
	}
	ctx, cancel := context.WithTimeout(ctx, queryLimit)
	defer cancel()
	if out, err := h.newCommand(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %.300s", args[0], err, safetext.Line(strings.TrimSpace(string(out))))
	}
	return nil
}
