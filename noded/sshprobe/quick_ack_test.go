package sshprobe

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

// TestReadEndsDelayedAcknowledgements: a socket that delays its acknowledgements stops doing so
// before the probe waits for sshd.
func TestReadEndsDelayedAcknowledgements(t *testing.T) {
	client, server := connectPair(t)
	raw, err := client.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var quick int
	var setErr, getErr error
	before := raw.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0) })
	_, writeErr := server.Write([]byte("S"))
	_, readErr := (&connection{Conn: client}).Read(make([]byte, 1))
	after := raw.Control(func(fd uintptr) { quick, getErr = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK) })
	if err := errors.Join(before, setErr, writeErr, readErr, after, getErr); err != nil || quick != 1 {
		t.Errorf("TCP_QUICKACK is %d, want 1; error: %v", quick, err)
	}
}
