package system

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// SendSignal sends sig to p unless p has exited, and reports whether the signal was sent. It uses a
// pidfd where available (Linux 5.3), so that the signal cannot reach a later process with the same PID.
func (d ProcDir) SendSignal(p Process, sig syscall.Signal) bool {
	fd, err := unix.PidfdOpen(p.PID, 0)
	if err == nil {
		defer func() { _ = unix.Close(fd) }()
	}
	if _, began := d.Stat(p.PID); began != p.Began || p.PID <= 1 {
		return false
	}
	if err != nil {
		return syscall.Kill(p.PID, sig) == nil
	}
	return unix.PidfdSendSignal(fd, sig, nil, 0) == nil
}
