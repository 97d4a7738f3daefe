package sshdtest

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// Pretender is a dummy process that looks like an sshd process and holds a TCP connection open.
type Pretender struct {
	Title  string
	From   netip.Prefix
	Exited chan error // receives the result of Wait when the process exits

	cmd *exec.Cmd
}

// Pretend starts a Pretender with the given process title, which should have the form that sshd uses.
// It opens a connection from the given address to the listener l, and hands the server side to the new
// process.
func Pretend(t *testing.T, l net.Listener, title string, from netip.Addr) *Pretender {
	t.Helper()
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	client, err := d.DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })

	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	f, err := server.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}

	p := &Pretender{Title: title, From: netip.PrefixFrom(from, 32), Exited: make(chan error, 1)}
	p.cmd = &exec.Cmd{Path: CopyAsSSHD(t, "/bin/sleep"), Args: []string{title, "600"}, ExtraFiles: []*os.File{f}}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	server.Close()

	go func() { p.Exited <- p.cmd.Wait() }()
	t.Cleanup(func() { _ = p.cmd.Process.Kill() })
	return p
}

// Alive reports whether the process runs.
func (p *Pretender) Alive() bool { return p.cmd.Process.Signal(syscall.Signal(0)) == nil }

// CopyAsSSHD copies program to a temporary file and returns its path. The file is named so that noded
// takes the running copy for sshd, provided that its process title also looks like sshd's.
func CopyAsSSHD(t *testing.T, program string) string {
	t.Helper()
	text, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "mock-sshd")
	WriteScript(t, path, string(text))
	return path
}
