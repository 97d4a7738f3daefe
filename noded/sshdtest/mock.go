package sshdtest

import (
	"io"
	"net"
	"net/netip"
	"os/exec"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

// Shell stands in for the login shell of a Mock server: it returns the output of a command. If the
// Shell is nil, opening a session fails the test.
type Shell func(command string) string

// RealShell is a Shell that runs the command with sh and returns its combined output.
func RealShell(command string) string {
	out, _ := exec.Command("sh", "-c", command).CombinedOutput()
	return string(out)
}

// Only returns a key check for Mock that accepts only the given key.
func Only(allowed cluster.SSHKey) func(ssh.PublicKey) bool {
	return func(k ssh.PublicKey) bool { return string(k.Marshal()) == string(allowed.Blob) }
}

// Everybody is a key check for Mock that accepts all keys.
func Everybody(ssh.PublicKey) bool { return true }

// Mock runs an in-process SSH server until the test ends, and returns the server's address. The server
// presents the given host key, calls the given function to decide whether to accept a client's key, and
// passes commands to the Shell.
func Mock(t *testing.T, host ssh.Signer, allows func(ssh.PublicKey) bool, sh Shell) netip.AddrPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	cfg := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, k ssh.PublicKey) (*ssh.Permissions, error) {
		if allows(k) {
			return nil, nil
		}
		return nil, net.ErrClosed
	}}
	cfg.AddHostKey(host)

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}

			conn, chans, reqs, err := ssh.NewServerConn(raw, cfg)
			if err != nil {
				raw.Close()
				continue
			}

			go ssh.DiscardRequests(reqs)
			for c := range chans {
				if sh == nil {
					t.Error("a session was opened")
					_ = c.Reject(ssh.Prohibited, "no")
					continue
				}
				serveShell(c, sh)
			}
			conn.Close()
		}
	}()

	t.Cleanup(func() { l.Close(); <-ended })
	return l.Addr().(*net.TCPAddr).AddrPort()
}

func serveShell(c ssh.NewChannel, sh Shell) {
	ch, reqs, err := c.Accept()
	if err != nil {
		return
	}
	defer ch.Close()

	for r := range reqs {
		var m struct{ Command string }
		if r.Type != "exec" || ssh.Unmarshal(r.Payload, &m) != nil {
			continue
		}

		_ = r.Reply(true, nil)
		_, _ = io.WriteString(ch, sh(m.Command))
		_, _ = ch.SendRequest("exit-status", false, make([]byte, 4))
		return
	}
}
