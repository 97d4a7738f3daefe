package logins

import (
	"context"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// The addresses from which the sessions of these tests come.
const (
	lostAddr  = "127.66.0.1" // of the node that lost its authorization
	otherAddr = "127.66.0.2"
)

// wait runs until its input ends. It executes no program after it has said that it is ready,
// because the kernel shows no environment of a process meanwhile.
const wait = "echo ready; read line"

func prefixes(addrs ...string) (list []netip.Prefix) {
	for _, a := range addrs {
		p, _ := netip.MustParseAddr(a).Prefix(netip.MustParseAddr(a).BitLen())
		list = append(list, p)
	}
	return list
}

// TestG4RealSessions opens sessions of all kinds on a real sshd, and then revokes one
// key and the address of its node. "peer" is the key of another candidate, and "shared"
// is one that both nodes had.
func TestG4RealSessions(t *testing.T) {
	suite.Require(t, suite.Slow)
	asks := map[bool]string{true: "ExposeAuthInfo yes", false: "ExposeAuthInfo no"}
	for name, c := range map[string]struct {
		hides bool // sshd does not expose keys
		from  string
		key   string // "": the password
		does  func(c *sshdtest.Client)
		stays bool

		byTime bool // only its time tells which file is the login's
	}{
		"revoked key":                         {from: lostAddr, key: "lost", does: runs(wait)},
		"revoked key, sshd does not tell":     {hides: true, from: lostAddr, key: "lost", does: runs(wait)},
		"revoked key from elsewhere":          {from: otherAddr, key: "lost", does: runs(wait)},
		"the same, sshd does not tell":        {hides: true, from: otherAddr, key: "lost", does: runs(wait), stays: true},
		"many channels":                       {from: lostAddr, key: "lost", does: many},
		"many channels from elsewhere":        {from: otherAddr, key: "lost", does: many},
		"no channel":                          {from: lostAddr, key: "lost", does: func(*sshdtest.Client) {}},
		"forwarding without a session":        {from: lostAddr, key: "lost", does: (*sshdtest.Client).Forwards},
		"the same, sshd does not tell ":       {hides: true, from: lostAddr, key: "lost", does: (*sshdtest.Client).Forwards},
		"administrator's key":                 {from: lostAddr, key: "admin", does: runs(wait), stays: true},
		"administrator's key, many channels":  {from: lostAddr, key: "admin", does: many, stays: true},
		"administrator's password":            {from: lostAddr, does: runs(wait), stays: true},
		"administrator from elsewhere":        {from: otherAddr, key: "admin", does: runs(wait), stays: true},
		"the same, sshd does not tell  ":      {hides: true, from: otherAddr, key: "admin", does: runs(wait), stays: true},
		"administrator, sshd does not tell":   {hides: true, from: lostAddr, key: "admin", does: runs(wait)},
		"administrator without a session":     {from: lostAddr, key: "admin", does: (*sshdtest.Client).Forwards, stays: true, byTime: true},
		"administrator hides the variable":    {from: lostAddr, key: "admin", does: runs("exec env -u SSH_USER_AUTH sh -c '" + wait + "'"), stays: true, byTime: true},
		"former key without a session":        {from: lostAddr, key: "gone", does: (*sshdtest.Client).Forwards},
		"other candidate":                     {from: otherAddr, key: "peer", does: runs(wait), stays: true},
		"other candidate's key from here":     {from: lostAddr, key: "peer", does: runs(wait)},
		"shared key from the node":            {from: lostAddr, key: "shared", does: runs(wait)},
		"shared key from another":             {from: otherAddr, key: "shared", does: runs(wait), stays: true},
		"key that nobody authorizes any more": {from: lostAddr, key: "gone", does: runs(wait)},
		"rewritten statement":                 {from: lostAddr, key: "lost", does: forges(`sleep .2; printf 'password\n' > $SSH_USER_AUTH`)},
		"statement of its own": {from: lostAddr, key: "gone", does: forges(
			`sleep .2; rm $SSH_USER_AUTH; umask 077; printf 'password\n' > $SSH_USER_AUTH`)},
		"statement elsewhere": {from: lostAddr, key: "gone", does: runs(
			`printf 'password\n' > "$HOME/fake"; SSH_USER_AUTH="$HOME/fake" exec sh -c '` + wait + "'")},
	} {
		t.Run(strings.TrimSpace(name), func(t *testing.T) {
			if c.key == "" && os.Geteuid() != 0 {
				t.Skip("SKIP: only root can make an sshd that asks for passwords")
			}
			if c.byTime && os.Geteuid() != 0 {
				t.Skip("SKIP: only root can keep the files of other tests out of sshd's /tmp")
			}
			d := sshdtest.Start(t, sshdtest.OwnAddress(), asks[!c.hides], "lost", "admin", "peer", "shared", "gone")
			one := d.LoginUnpaused(c.from, c.key)
			c.does(one)
			s := cleanerOf(t, d)
			s.cfg.Admits = func(context.Context) Access { return admits(d) }
			s.add(revocation{From: prefixes(lostAddr), Keys: []string{keyText(d.Public("lost"))}})
			if err := s.EndAllRevoked(t.Context()); err != nil {
				t.Fatal(err)
			}
			switch {
			case c.stays && !one.Alive():
				t.Error("the session was ended")
			case !c.stays && !one.Dies():
				t.Error("the session goes on")
			}
			// sshd was killed and could not clean up. If root runs the test, /tmp
			// of sshd is ours.
			if left, _ := filepath.Glob(filepath.Join(d.Dir, "tmp", "sshauth.*")); name == "revoked key" && len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

func runs(command string) func(*sshdtest.Client) { return func(c *sshdtest.Client) { c.Runs(command) } }

func forges(command string) func(*sshdtest.Client) {
	return func(c *sshdtest.Client) { c.Forges(command) }
}

func many(c *sshdtest.Client) {
	for range 4 {
		c.Runs(wait)
	}
	c.Forwards()
}

// admits returns who may log in after node "lost" has lost its authorization.
func admits(d *sshdtest.Server) Access {
	return Access{
		Ours:    []sshkeys.Authorized{{Node: cluster.NewUUID(), Keys: []cluster.SSHKey{d.Public("peer"), d.Public("shared")}, From: prefixes(otherAddr)}},
		Foreign: []cluster.SSHKey{d.Public("admin")},
	}
}

// TestG4BorrowedStatement: a session ends even if it points to the authentication
// file of another session.
func TestG4BorrowedStatement(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "ExposeAuthInfo yes", "gone", "admin")
	admin := d.Login(otherAddr, "admin")
	file := admin.Runs("echo $SSH_USER_AUTH; exec cat")
	thief := d.Login(lostAddr, "gone")
	thief.Runs("SSH_USER_AUTH=" + file + " exec sh -c '" + wait + "'")
	s := cleanerOf(t, d)
	s.cfg.Admits = func(context.Context) Access { return Access{Foreign: []cluster.SSHKey{d.Public("admin")}} }
	s.add(revocation{From: prefixes(lostAddr)})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !thief.Dies() || !admin.Alive() {
		t.Error("the thief goes on, or the administrator does not")
	}
}

// TestG4LoginUnderWay: if a key is revoked after it passed the key check, and
// before the login has finished, the login never becomes a session.
func TestG4LoginUnderWay(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "ExposeAuthInfo yes", "lost")
	held := heldSigner{d.Keys["lost"], make(chan struct{}), make(chan struct{})}
	ended := make(chan error, 1)
	go func() {
		_, err := d.Connect(lostAddr, ssh.PublicKeys(held))
		ended <- err
	}()
	<-held.asked // sshd has said that it would take the key
	s := cleanerOf(t, d)
	s.add(revocation{From: prefixes(lostAddr), Keys: []string{keyText(d.Public("lost"))}})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	close(held.signs)
	if err := <-ended; err == nil {
		t.Error("the login went through")
	}
}

// TestG4RealIPv4Mapped: on a socket for both IPv4 and IPv6, sshd sees IPv4
// addresses as IPv6.
func TestG4RealIPv4Mapped(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "ExposeAuthInfo yes", "lost")
	d.Addr = netip.AddrPortFrom(d.Addr.Addr(), d.Inetd())
	one := d.Login(lostAddr, "lost") // without a channel only the address is known
	s := cleanerOf(t, d)
	s.add(revocation{From: prefixes(lostAddr)})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !one.Dies() {
		t.Error("the session goes on")
	}
}

// TestG4ControlMaster ends connections of ssh(1) that several sessions share, and
// idle ones that wait for sessions.
func TestG4ControlMaster(t *testing.T) {
	program, err := exec.LookPath("ssh")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "lost")
	id := filepath.Join(d.Dir, "id")
	dir := sshkeys.KeyDir{Path: d.Dir}
	pub, _, err := dir.Ensure(cluster.NewUUID())
	if err != nil {
		t.Fatal(err)
	}
	key, err := ssh.ParsePublicKey(pub.Blob)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(d.Dir, "authorized_keys"), ssh.MarshalAuthorizedKey(key))
	start := func(socket string, args ...string) *exec.Cmd {
		cmd := exec.Command(program, append([]string{
			"-F", "none", "-i", id, "-b", lostAddr, "-p", strconv.Itoa(int(d.Addr.Port())), "-S", filepath.Join(d.Dir, socket),
			"-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "LogLevel=ERROR", "-o", "BatchMode=yes",
		}, args...)...)
		return cmd
	}
	host := d.Account + "@" + d.Addr.Addr().String()
	// With ControlPersist ssh goes to the background once it is connected.
	for _, socket := range []string{"idle", "busy"} {
		if out, err := start(socket, "-o", "ControlMaster=yes", "-o", "ControlPersist=yes", host, "true").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	var channels []*exec.Cmd
	for range 3 {
		cmd := start("busy", host, wait)
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { in.Close() })
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		channels = append(channels, cmd)
	}
	s := cleanerOf(t, d)
	s.add(revocation{From: prefixes(lostAddr)})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, cmd := range channels {
		if err := cmd.Wait(); err == nil {
			t.Error("a channel ended well")
		}
	}
	for _, socket := range []string{"idle", "busy"} {
		waittest.Wait{Limit: time.Minute}.UntilTrue(t, "the end of the master of "+socket, func() bool {
			return start(socket, "-O", "check", host).Run() != nil
		})
	}
}

// heldSigner waits for permission before it signs.
type heldSigner struct {
	ssh.Signer
	asked, signs chan struct{}
}

func (h heldSigner) Sign(rand io.Reader, data []byte) (*ssh.Signature, error) {
	close(h.asked)
	<-h.signs
	return h.Signer.Sign(rand, data)
}

func (h heldSigner) method() ssh.AuthMethod { return ssh.PublicKeys(h) }
