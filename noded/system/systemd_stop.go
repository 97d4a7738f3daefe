package system

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"rolekey/internal/safetext"
)

// killRounds is the maximum number of passes that KillSessions makes, to catch processes that were
// forked while it was sending signals.
const killRounds = 8

// StopSessions sends SIGTERM to the processes of the given logind sessions, except Ganeti's, and does
// not wait for them to exit. It does not use "loginctl terminate-session", which has no effect on a
// session whose leader has exited.
func (h *Systemd) StopSessions(ctx context.Context, ids []string) error {
	whole, _, err := h.signalOneByOne(ctx, ids, syscall.SIGTERM)
	return errors.Join(err, h.controlScopes(ctx, whole, "stop", "--no-block"))
}

// KillSessions sends SIGKILL to the processes of the given logind sessions, except Ganeti's.
func (h *Systemd) KillSessions(ctx context.Context, ids []string) error {
	whole, signaled, err := h.signalOneByOne(ctx, ids, syscall.SIGKILL)
	for round := 1; round < killRounds && signaled > 0 && err == nil; round++ {
		_, signaled, err = h.signalOneByOne(ctx, ids, syscall.SIGKILL)
	}
	return errors.Join(err, h.controlScopes(ctx, whole, "kill", "--signal=SIGKILL"))
}

// signalOneByOne sends sig to individual processes of the given sessions, where stopping a session's
// systemd scope is not an option. That applies to processes in tmux panes, and to processes that share
// their scope with Ganeti. Ganeti's own processes get no signal.
//
// It returns the IDs of the sessions whose scope can safely be stopped as a whole, and the number of
// processes signaled.
func (h *Systemd) signalOneByOne(ctx context.Context, ids []string, sig syscall.Signal) (whole []string, signaled int, err error) {
	found, err := h.groupByScope(FindLook(ctx))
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
func (h *Systemd) signalProcesses(list []Process, sig syscall.Signal) (signaled int) {
	for _, p := range list {
		if h.proc.SendSignal(p, sig) {
			signaled++
		}
	}
	return signaled
}

func (h *Systemd) controlScopes(ctx context.Context, ids []string, args ...string) error {
	if len(ids) == 0 {
		return nil
	}
	for _, id := range ids {
		args = append(args, "session-"+id+".scope")
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if out, err := h.newCommand(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %.300s", args[0], err, safetext.Line(strings.TrimSpace(string(out))))
	}
	return nil
}
