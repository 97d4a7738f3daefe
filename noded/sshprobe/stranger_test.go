package sshprobe

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

func TestProbeStranger(t *testing.T) {
	t.Parallel()
	host := sshdtest.NewKey(t)
	closed := sshdtest.Mock(t, host, sshdtest.Only(cluster.SSHKey{}), nil)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	hangUp := make(chan struct{})
	go func() {
		defer close(hangUp)
		for {
			c, err := silent.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	t.Cleanup(func() { silent.Close(); <-hangUp })
	target := func(at netip.AddrPort, keys ...cluster.SSHKey) rpc.SSHTarget {
		return rpc.SSHTarget{Address: at.Addr(), Port: at.Port(), Keys: keys}
	}
	key, other := sshkeys.KeyOf(host.PublicKey()), sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	open := sshdtest.Mock(t, host, sshdtest.Everybody, nil)
	for _, c := range []struct {
		name string
		to   rpc.SSHTarget
		want rpc.LoginOutcome
		text string
	}{
		{"closed", target(closed, key), rpc.LoginRefused, ""},
		{"open to all", target(open, key), rpc.LoginAdmitted, ""},
		{"another host", target(closed, other), rpc.LoginUndecided, "not in the roster"},
		{"hangs up", target(silent.Addr().(*net.TCPAddr).AddrPort(), key), rpc.LoginUndecided, "log in"},
		{"nobody listens", target(netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), 1), key), rpc.LoginCutOff, "connect"},
		{"no host key", target(closed), rpc.LoginUndecided, "no host key"},
	} {
		got, err := Network(nil).TryStranger(t.Context(), cluster.DefaultSSHKey, c.to, "root", netip.Addr{})
		if got != c.want || (c.text == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %s, %v; want %s, %q", c.name, got, err, c.want, c.text)
		}
	}
}

// TestStrangeLoginsAreRare: a target sees at most one failing login in 15 s.
func TestStrangeLoginsAreRare(t *testing.T) {
	var s Strangers
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	attempts := 0
	out := rpc.LoginRefused
	attempt := func() (rpc.LoginOutcome, error) {
		attempts++
		if p := s.Attempt(cluster.NodeID{1}, now, nil); p.Outcome != rpc.LoginUndecided {
			t.Errorf("while one is under way: %+v", p)
		}
		return out, nil
	}
	for _, c := range []struct {
		after time.Duration
		want  int
		age   int
	}{{0, 1, 0}, {0, 1, 1}, {time.Second, 1, 1}, {13 * time.Second, 1, 14}, {time.Second, 2, 0}, {14 * time.Second, 2, 14}} {
		now = now.Add(c.after)
		if p := s.Attempt(cluster.NodeID{1}, now, attempt); attempts != c.want || p.Outcome != rpc.LoginRefused || p.AgeSeconds != c.age {
			t.Errorf("after %s: %d attempts, %+v", c.after, attempts, p)
		}
	}
	now, out = now.Add(loginPause), rpc.LoginUndecided
	s.Attempt(cluster.NodeID{1}, now, attempt)
	s.Attempt(cluster.NodeID{1}, now, attempt)
	if attempts != 4 || len(s.last) != 0 {
		t.Errorf("what cost the target nothing is remembered: %d attempts, %v", attempts, s.last)
	}
}

func TestAlgorithms(t *testing.T) {
	got := algorithms([]cluster.SSHKey{{Type: ssh.KeyAlgoRSA}, {Type: ssh.KeyAlgoED25519}, {Type: ssh.KeyAlgoED25519}})
	if strings.Join(got, " ") != "rsa-sha2-256 rsa-sha2-512 ssh-ed25519" {
		t.Errorf("%v", got)
	}
}
