package logins

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"rolekey/noded/system"
)

// Logins in progress
//
// On the server, a login is in progress ("undecided") until sshd has authenticated the client. On the
// client, an ssh process is assumed to have read its configuration as soon as the process is visible.
// Its login is in progress there until ssh has connected. From then on, the server sees the login. If
// the state is unclear, a login is treated as in progress.

// Undecided returns identifiers for the logins from the given addresses that sshd has neither accepted
// nor rejected yet. A login's identifier does not change between calls.
func (s *Sessions) Undecided(ctx context.Context, from []netip.Prefix) (map[string]bool, error) {
	d, err := s.cfg.SSHD(ctx)
	if err != nil {
		return nil, err
	}
	return s.proc.UndecidedLogins(system.LoginFilter{From: from, Local: s.cfg.Local, Port: d.Port})
}

// Connecting returns identifiers for the ssh client processes of uid that are not yet connected to any
// of the given ports. It omits processes older than loginWindow, because such processes are waiting for
// another ssh process or for an unresponsive host. It also omits processes in containers, because they
// do not read this machine's files.
func (s *Sessions) Connecting(uid int, ports []uint16) (map[string]bool, error) {
	list, err := s.proc.List("ssh")
	if err != nil {
		return nil, err
	}

	list = slices.DeleteFunc(list, func(p system.Process) bool { return !s.isRecentProcess(p, uid) || s.proc.HasOtherRoot(p.PID) })
	if list, err = s.proc.ListUnconnected(list, ports); err != nil {
		return nil, err
	}

	found := map[string]bool{}
	for _, p := range list {
		found[p.Name()] = true
	}
	return found, nil
}

// isRecentProcess reports whether p belongs to uid, started within the last loginWindow, and is still
// running.
func (s *Sessions) isRecentProcess(p system.Process, uid int) bool {
	if p.Title == "" || time.Since(convertToWallTime(p.Began)) > loginWindow {
		return false
	}
	info, err := os.Stat(s.proc.File(p.PID, ""))
	if err != nil {
		return false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(st.Uid) == uid
}
