package keysearch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"testing"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

// startSilentSSHD returns an sshd with one endpoint that never answers: a shell named sshd holds
// the socket.
func startSilentSSHD(t *testing.T) *sshd.Server {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	at := writeFiles(t, map[string]string{"/host.pub": string(ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey()))})
	shell, shellErr := os.ReadFile("/bin/sh")
	socket, socketErr := l.File()
	holder := &exec.Cmd{Path: at.In("/sshd"), Args: []string{"sh"}, ExtraFiles: []*os.File{socket}}
	input, inputErr := holder.StdinPipe()
	if err := errors.Join(shellErr, socketErr, inputErr); err != nil {
		t.Fatal(err)
	}
	sshdtest.WriteScript(t, holder.Path, string(shell))
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(input.Close(), holder.Wait(), socket.Close()); err != nil {
			t.Error(err)
		}
	})
	o := sshd.Overrides{SSHD: at.In("/program"), SSHDConfig: at.In("/config"), HostKeys: []string{at.In("/host.pub")}}
	sshdtest.Program(t, o.SSHD, "OpenSSH_9.2p1", o.SSHDConfig)
	if err := errors.Join(
		os.WriteFile(at.In("/pid"), fmt.Appendln(nil, holder.Process.Pid), 0o600),
		os.WriteFile(o.SSHDConfig, fmt.Appendf(nil, "authorizedkeysfile .ssh/keys\nstrictmodes yes\npidfile %s\n", at.In("/pid")), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return sshd.New(sshd.Config{Paths: at, Overrides: o, Log: zap.NewNop()})
}

func TestG4SilenceOfSSHDIsNoRefusal(t *testing.T) {
	server := startSilentSSHD(t)
	if targets, notes := listTargets(t.Context(), server); len(targets) != 1 || len(notes) > 0 {
		t.Fatalf("%d endpoints, want 1: %q", len(targets), notes)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 0) // waiting would change nothing
	defer cancel()
	key := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	offers, notes := new(Offers).Ask(ctx, server, []cluster.SSHKey{key}, false)
	if len(offers) != 1 || offers[0].Refused || offers[0].AcceptedBy != "" || len(notes) != 1 {
		t.Errorf("got %+v and %q, want a key that is neither refused nor accepted, and one note", offers, notes)
	}
}
