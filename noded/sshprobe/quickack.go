package sshprobe

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// acknowledgeReceived makes the kernel acknowledge what has arrived, which it would delay by 40 ms.
// Until a session begins, sshd sends a small packet only when the last one is acknowledged (Nagle's
// algorithm). The kernel resets the option by itself, so each read needs it. A failure costs only time.
func acknowledgeReceived(conn net.Conn) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) })
	}
}
