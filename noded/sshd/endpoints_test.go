package sshd

import (
	"context"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"rolekey/noded/sshdtest"
	"rolekey/tests/harness/waittest"
)

// TestShareEndpoints: the parts of a report share one listing, and the next report sees a new sshd.
func TestShareEndpoints(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	socket, err := l.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	s := &Server{}
	isListed := func(ctx context.Context) bool {
		list, _ := s.ListEndpoints(ctx, nil) // then it is not listed
		return slices.ContainsFunc(list, func(e Endpoint) bool { return e.Name == l.Addr().String() })
	}
	first := s.ShareEndpoints(t.Context())
	if isListed(first) {
		t.Fatal("the socket is listed without an sshd")
	}
	cmd := &exec.Cmd{Path: sshdtest.CopyAsSSHD(t, "/bin/sleep"), Args: []string{"sshd: test [listener]", "600"}, ExtraFiles: []*os.File{socket}}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	waittest.Wait{Limit: time.Minute}.UntilTrue(t, "a new report lists the sshd", func() bool { return isListed(s.ShareEndpoints(t.Context())) })
	if isListed(first) {
		t.Error("the first report has listed the processes again")
	}
}
