package sshprobe

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// acknowledgeReceived sets TCP_QUICKACK on conn, so that the kernel acknowledges received data at once
// instead of after 40 ms. This speeds up logins: until a session begins, sshd sends a small packet only
// when the previous one is acknowledged (Nagle's algorithm). The kernel resets the option by itself, so
// it must be set before each read. Errors are ignored, since they only cost time.
func acknowledgeReceived(conn net.Conn) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) })
	}
}
