package sshprobe

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/task"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// slowSSHD accepts one key, and takes virtual time for each step.
type slowSSHD struct {
	greeting, eachKey, session time.Duration
}

// serveLogin serves one connection, and runs its command as a shell would.
func (d slowSSHD) serveLogin(ctx context.Context, raw net.Conn, host, user ssh.Signer) {
	defer raw.Close()
	config := &ssh.ServerConfig{PublicKeyCallback: func(_ ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
		if task.Pause(ctx, d.eachKey, nil) != nil || !sshkeys.KeyOf(key).Equal(sshkeys.KeyOf(user.PublicKey())) {
			return nil, errors.New("unknown key")
		}
		return nil, nil
	}}
	config.AddHostKey(host)
	_ = task.Pause(ctx, d.greeting, nil)
	_, channels, _, err := ssh.NewServerConn(raw, config)
	if err != nil {
		return
	}
	for open := range channels {
		_ = task.Pause(ctx, d.session, nil)
		if session, requests, err := open.Accept(); err == nil {
			if exec := <-requests; exec != nil {
				_ = exec.Reply(true, nil)
				_, _ = io.WriteString(session, strings.ReplaceAll(string(exec.Payload), `""`, ""))
			}
			session.Close()
		}
	}
}

// bufferedPipe is a net.Pipe at which both sides can write first.
func bufferedPipe() (net.Conn, net.Conn) {
	client, a := net.Pipe()
	b, server := net.Pipe()
	relay := func(to, from net.Conn) { _, _ = io.Copy(to, from); to.Close(); from.Close() }
	go relay(a, b)
	go relay(b, a)
	return client, server
}

// TestSlowSSHD: a login to a busy machine works, one that runs out of time is reported as that,
// and a silent sshd costs little.
func TestSlowSSHD(t *testing.T) {
	const quick, slow, never = time.Millisecond, 7 * time.Second, time.Hour
	host, user := sshdtest.NewKey(t), sshdtest.NewKey(t)
	target := rpc.SSHTarget{Keys: []cluster.SSHKey{sshkeys.KeyOf(host.PublicKey())}}
	for name, c := range map[string]struct {
		sshd     slowSSHD
		problem  string
		stranger rpc.LoginOutcome
		within   time.Duration
	}{
		"slow session":     {slowSSHD{quick, quick, slow}, "", rpc.LoginRefused, slow + time.Second},
		"slow throughout":  {slowSSHD{callTime / 2, slow, slow}, "", rpc.LoginRefused, rpc.MaxSSHProbeTime},
		"silent":           {slowSSHD{never, quick, quick}, "i/o timeout", "", callTime},
		"decides nothing":  {slowSSHD{quick, never, quick}, "sshd answers too slowly: authentication", "", rpc.MaxSSHProbeTime},
		"opens no session": {slowSSHD{quick, quick, never}, "sshd answers too slowly: the command", rpc.LoginRefused, rpc.MaxSSHProbeTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got := tryLogin(t.Context(), target, "root", []ssh.Signer{user}, func(context.Context, netip.AddrPort) (net.Conn, error) {
				client, server := bufferedPipe()
				go c.sshd.serveLogin(t.Context(), server, host, user)
				return client, nil
			})
			took := time.Since(began)
			if (c.problem == "") != (got.Error == "") || !strings.Contains(got.Error, c.problem) || got.Stranger != c.stranger || took > c.within {
				t.Errorf("%s: %+v after %s", name, got, took)
			}
		})
	}
}

// TestSlowSSHHasNotRefused: an ssh that ran out of time has not refused its configuration.
func TestSlowSSHHasNotRefused(t *testing.T) {
	suite.RequirePrograms(t, "ssh")
	over, cancel := context.WithCancel(t.Context())
	cancel()
	got := Client{Paths: paths.Layout{Root: t.TempDir()}, Home: t.TempDir()}.ListProblems(over, []Destination{{Name: "node2.example"}})
	if len(got) != 1 || !strings.Contains(got[0], "in time") {
		t.Errorf("got %q, want a timeout", got)
	}
}
