package lab

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestRequestLeavesNoByteBehind: the supervisor takes each byte after a request for a signal. How much a
// JSON decoder reads ahead depends on the length of the request, so the test tries all lengths up to
// twice the usual size of a buffer.
func TestRequestLeavesNoByteBehind(t *testing.T) {
	ctx, path := testContext(t), filepath.Join(t.TempDir(), "socket")
	listener, err := listenUnix(path)
	must(t, err)
	defer listener.Close()

	client, err := dialUnix(ctx, path)
	must(t, err)
	defer client.Close()
	server, err := listener.AcceptUnix()
	must(t, err)
	defer server.Close()

	for length := range 8192 {
		must(t, writeRequest(client, request{Op: opExec, Dir: strings.Repeat("d", length)}, nil))
		_, _, err := readRequest(server)
		must(t, err)

		must(t, (&Process{conn: client}).Signal(syscall.SIGTERM))
		var next [1]byte
		_, err = server.Read(next[:])
		must(t, err)
		if got := syscall.Signal(next[0]); got != syscall.SIGTERM {
			t.Fatalf("with a directory of %d bytes, the command gets signal %d, want %d", length, got, syscall.SIGTERM)
		}
	}
}
