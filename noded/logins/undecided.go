package logins

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"rolekey/noded/processes"
)

// Logins under way
//
// On the server, a connection is a login under way until sshd has let somebody in. On
// the client, a process of ssh has read its configuration when it is visible, and is under
// way until it has connected; then the server sees it. In doubt a login is under way.

// Undecided returns the logins from these addresses that sshd has not decided. Their
// names stay the same as long as they last.
func (s *Sessions) Undecided(ctx context.Context, from []netip.Prefix) (map[string]bool, error) {
	d, err := s.cfg.SSHD(ctx)
	if err != nil {
		return nil, err
	}
	return s.proc.UndecidedLogins(processes.LoginFilter{From: from, Local: s.cfg.Local, Port: d.Port})
}

// Connecting returns the account's processes of ssh that have no connection to any of
// the ports. It leaves out those that are older than a login can be: they wait for
// another process of ssh, or for a host that does not answer. It also leaves out those
// of containers, which do not read this machine's files.
func (s *Sessions) Connecting(uid int, ports []uint16) (map[string]bool, error) {
	list, err := s.proc.List("ssh")
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(p processes.Process) bool { return !s.isRecentProcess(p, uid) || s.proc.HasOtherRoot(p.PID) })
	if list, err = s.proc.ListUnconnected(list, ports); err != nil {
		return nil, err
	}
	found := map[string]bool{}
	for _, p := range list {
		found[p.Name()] = true
	}
	return found, nil
}

// isRecentProcess reports whether the account started a process within the last minutes,
// and the process still runs.
func (s *Sessions) isRecentProcess(p processes.Process, uid int) bool {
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
