package system

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/noded/sshdtest"
	"rolekey/tests/harness/waittest"
)

// awaitRoles waits until the roles of a listener's processes are as wanted, judged with
// titles that say nothing.
func awaitRoles(t *testing.T, listener int, what string, wanted func(roles []string) bool) {
	t.Helper()
	waittest.Wait{Limit: time.Minute, Every: 5 * time.Millisecond}.Until(t, what, func() error {
		list, err := Proc.List("")
		if err != nil {
			t.Fatal(err)
		}
		var roles []string
		for _, p := range append(Descendants(listener, list), Proc.Describe(ProcessID{PID: listener})) {
			p.Title = "no title"
			roles = append(roles, describeRole(p))
		}
		if !wanted(roles) {
			return fmt.Errorf("the roles are %v", roles)
		}
		return nil
	})
}

// TestRealSSHDWithoutTitles follows a login to a real sshd by the kernel's facts alone.
func TestRealSSHDWithoutTitles(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "key")
	text, _ := os.ReadFile(filepath.Join(d.Dir, "pid"))
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	awaitRoles(t, pid, "nobody is there", func(roles []string) bool { return slices.Equal(roles, []string{"listener"}) })
	c, err := d.Connect("127.66.0.1", ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
		awaitRoles(t, pid, "sshd waits for a key", func(roles []string) bool {
			return slices.Equal(roles, []string{"connection", "connection", "listener"})
		})
		return []ssh.Signer{d.Keys["key"]}, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	authenticated := func(roles []string) bool { return slices.Contains(roles, "channels") }
	awaitRoles(t, pid, "no session", authenticated)
	c.Runs("echo; exec cat")
	awaitRoles(t, pid, "a session", authenticated)
	if _, err := c.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	list, _ := Proc.List("")
	found := Proc.SSHDListeners()
	if !slices.Contains(found, pid) || slices.ContainsFunc(Descendants(pid, list), func(p Process) bool { return slices.Contains(found, p.PID) }) {
		t.Errorf("listeners %v, want %d and no process that listens for a forwarding", found, pid)
	}
}

// TestUndecidedWithoutListener: with ssh.socket and Accept=yes no sshd listens.
func TestUndecidedWithoutListener(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "key")
	d.Addr = netip.AddrPortFrom(d.Addr.Addr(), d.Inetd())
	f := LoginFilter{From: []netip.Prefix{netip.MustParsePrefix("127.66.0.1/32")}, Local: []netip.Addr{d.Addr.Addr()}}
	count := func() int {
		found, err := Proc.UndecidedLogins(f)
		if err != nil {
			t.Fatal(err)
		}
		return len(found)
	}
	c, err := d.Connect("127.66.0.1", ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
		if n := count(); n != 1 {
			t.Errorf("while sshd waits for a key, %d logins are undecided", n)
		}
		return []ssh.Signer{d.Keys["key"]}, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	if !c.Alive() || count() != 0 {
		t.Error("a connection without a session is undecided")
	}
}
