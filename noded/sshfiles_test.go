package noded

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// asks makes noded ask sshd, which answers with the text.
func (h *host) asks(sshdT string) {
	h.t.Helper()
	h.cfg.SSH.AuthorizedKeys = ""
	h.cfg.SSH.SSHDConfig = filepath.Join(h.cfg.Paths.Root, "etc/ssh/sshd_config")
	h.answers(sshdT)
	sshdtest.Program(h.t, h.cfg.SSH.SSHD, "OpenSSH_9.2p1", h.cfg.SSH.SSHDConfig)
}

// answers is a change of sshd_config.
func (h *host) answers(sshdT string) {
	h.t.Helper()
	write(h.t, h.cfg.SSH.SSHDConfig, []byte(sshdT+"strictmodes yes\n"))
}

func (h *host) inHome(name string) string { return filepath.Join(h.cfg.Paths.RootHome(), name) }

func (h *host) push(w *world) []string {
	h.t.Helper()
	w.next(func(*candmap.Map) {})
	return listProblems(w.mustPush(h.member().id.Node))
}

// TestG4SeveralFiles: the block is in the first file that is fit, and in no
// other, as soon as sshd is known to read that one.
func TestG4SeveralFiles(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	const noListener = "pidfile /nonexistent/sshd.pid\n" // sshd is started for each connection
	h.asks("authorizedkeysfile .ssh/a %h/.ssh/b\n" + noListener)
	a, b, c := h.inHome(".ssh/a"), h.inHome(".ssh/b"), h.inHome(".ssh/c")
	elsewhere := filepath.Join(t.TempDir(), "admin")
	write(t, elsewhere, []byte("# admin\n"))
	for _, err := range []error{os.Mkdir(h.inHome(".ssh"), 0o700), os.Symlink(elsewhere, a)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	write(t, b, []byte("# mine"))
	w := foundedOn(t, h)
	if p := h.push(w); len(p) != 0 || !h.hasBlock(b) || h.read(elsewhere) != "# admin\n" {
		t.Errorf("a is a link: %q, b is\n%s", p, h.read(b))
	}

	if err := os.Remove(a); err != nil {
		t.Fatal(err)
	}
	h.d.Reload()
	if p := h.push(w); len(p) != 0 || exists(a) || !h.hasBlock(b) {
		t.Errorf("the link is gone: %q, b is\n%s", p, h.read(b))
	}
	h.answers("authorizedkeysfile .ssh/a\n" + noListener)
	if p := h.push(w); len(p) != 0 || !h.hasBlock(a) || h.read(b) != "# mine" {
		t.Errorf("sshd reads only a: %q, a is\n%s\nb is\n%s", p, h.read(a), h.read(b))
	}

	// sshd may not have read its new configuration: both files follow.
	h.answers("authorizedkeysfile .ssh/c\n")
	if p := h.push(w); len(p) != 0 || !h.hasBlock(c) || !h.hasBlock(a) {
		t.Errorf("another file: %q, c is\n%s\na is\n%s", p, h.read(c), h.read(a))
	}
	h.up()
	if p := h.push(w); len(p) != 0 || !h.hasBlock(c) || !h.hasBlock(a) {
		t.Errorf("after a restart: %q", p)
	}
	h.answers("authorizedkeysfile .ssh/c\n" + noListener)
	if p := h.push(w); len(p) != 0 || !h.hasBlock(c) || h.hasBlock(a) {
		t.Errorf("without a listener: %q", p)
	}

	// A link that holds our lines cannot be cleared, and sshd reads it.
	write(t, elsewhere, []byte(h.read(c)))
	if err := os.Symlink(elsewhere, a+"2"); err != nil {
		t.Fatal(err)
	}
	h.answers("authorizedkeysfile .ssh/c .ssh/a2\n")
	if p := h.push(w); len(p) != 1 || !strings.Contains(p[0], "may be left in "+a+"2") {
		t.Errorf("a link with our lines: %q", p)
	}
}

// TestG4NoFile: sshd reads no file. That is told, is no failure to enforce a
// revocation, and the rest goes on.
func TestG4NoFile(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.asks("authorizedkeysfile none\n")
	w := foundedOn(t, h)
	if p := h.push(w); len(p) != 1 || p[0] != "sshd: sshd reads no authorized_keys file" || !h.hasBlock(h.cfg.SSH.KnownHosts) {
		t.Errorf("problems %q", p)
	}
	h.answers("authorizedkeysfile .ssh/a\n")
	if p := h.push(w); len(p) != 0 || !h.hasBlock(h.inHome(".ssh/a")) {
		t.Errorf("problems %q", p)
	}
}

// TestG4SSHDRefuses: what makes the block useless is in the acknowledgement, and
// is no failure to enforce a revocation.
func TestG4SSHDRefuses(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.asks("authorizedkeysfile .ssh/a\npubkeyauthentication no\n")
	w := foundedOn(t, h)
	if p := h.push(w); !slices.Equal(p, []string{"sshd: sshd accepts no keys: its configuration says PubkeyAuthentication no"}) {
		t.Errorf("problems %q", p)
	}
	if err := os.Chmod(h.cfg.Paths.RootHome(), 0o777); err != nil {
		t.Fatal(err)
	}
	h.answers("authorizedkeysfile .ssh/a\n")
	if p := h.push(w); len(p) != 1 || !strings.HasPrefix(p[0], "sshd: "+h.cfg.Paths.RootHome()+": mode 0777") {
		t.Errorf("problems %q", p)
	}
}

// TestG4FullDiskIsTold: on a disk that is really full the revoked key is dead,
// and the acknowledgement and the node's state say what is wrong; when there is
// room again, all is well.
func TestG4FullDiskIsTold(t *testing.T) {
	t.Parallel()
	suite.RequirePrivilege(t, suite.RootNamespaces)
	h := newHost(t)
	dir := h.inHome(".ssh")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k,mode=0700"); err != nil {
		t.Fatal("cannot mount a tmpfs:", err)
	}
	t.Cleanup(func() {
		h.stop()
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	h.cfg.SSH.KnownHosts = h.inHome("known_hosts") // elsewhere
	write(t, h.cfg.SSH.AuthorizedKeys, []byte("# mine"))
	w := foundedOn(t, h)
	other := joined(t, w)
	w.promote(other, false)
	w.mustPush(h.member().id.Node)
	public, _, _ := strings.Cut(other.read(other.cfg.Paths.SSHPublicKey()), " rolekey:")
	_, key, _ := strings.Cut(public, " ")
	if !strings.Contains(h.authorizedKeys(), key) {
		t.Fatalf("the candidate's key is not there:\n%s", h.authorizedKeys())
	}
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 128<<10), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	w.demote(other.member().id.Node)
	w.next(func(m *candmap.Map) { m.SSHLeaseSeconds *= 2 }) // a later expiry is due as well
	ack := w.mustPush(h.member().id.Node)
	if !slices.ContainsFunc(listProblems(ack), func(p string) bool { return strings.HasPrefix(p, "apply") && strings.Contains(p, "the disk is full") }) {
		t.Errorf("problems %q", listProblems(ack))
	}
	var s rpc.NodeState
	h.member().ssh.State(t.Context(), h.member().keeper.View(), &s)
	if !strings.Contains(strings.Join(s.BlockProblems, " "), "the disk is full") {
		t.Errorf("state %q", s.BlockProblems)
	}
	for l := range strings.Lines(h.authorizedKeys()) {
		if strings.Contains(l, key) && l[0] != '#' {
			t.Errorf("the revoked key opens the node: %s", l)
		}
	}
	h.sparesLaterLogins(other)
	if in, told := expiryIn(t, h.authorizedKeys()), ack.SSHUntil; told.Before(in) {
		t.Errorf("sshd honours a key until %s, and the cluster is told %s", in, told)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	if p := h.push(w); len(p) != 0 || strings.Contains(h.authorizedKeys(), key) || !strings.HasSuffix(h.authorizedKeys(), "# mine") {
		t.Errorf("problems %q, file\n%s", p, h.authorizedKeys())
	}
}

// expiryIn is the latest expiry in a text, of which there must be one.
func expiryIn(t *testing.T, text string) (latest time.Time) {
	t.Helper()
	for l := range strings.Lines(text) {
		_, rest, ok := strings.Cut(l, `expiry-time="`)
		if !ok || l[0] == '#' {
			continue
		}
		value, _, _ := strings.Cut(rest, `"`)
		at, err := time.Parse("20060102150405Z", value)
		if err != nil {
			t.Fatal(err)
		}
		if at.After(latest) {
			latest = at
		}
	}
	if latest.IsZero() {
		t.Fatalf("no expiry in\n%s", text)
	}
	return latest
}

// sparesLaterLogins: sshd refuses the revoked key of another node, so what comes from there
// from then on was made with something else.
func (h *host) sparesLaterLogins(other *host) {
	h.t.Helper()
	l, err := net.Listen("tcp", netip.AddrPortFrom(h.addr(), 0).String())
	if err != nil {
		h.t.Fatal(err)
	}
	defer l.Close()
	set, err := h.d.sshd.Settings(h.t.Context())
	if err != nil {
		h.t.Fatal(err)
	}
	time.Sleep(20 * time.Millisecond) // why-sleep: the kernel tells starts in hundredths of a second
	open := sshdtest.Pretend(h.t, l, "sshd: "+set.Account.Name+"@pts/0", other.addr())
	if err := h.member().logins.EndAllRevoked(h.t.Context()); err != nil {
		h.t.Error(err)
	}
	if !open.Alive() {
		h.t.Error("a login that began after the revocation was ended")
	}
}

// TestG4ZoneChanges: a sshd before 9.1 reads expiry times in local time. When that
// changes they are written anew, and mean what they meant; nobody else is blamed.
func TestG4ZoneChanges(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.asks("authorizedkeysfile .ssh/a\n")
	script := strings.Replace(h.read(h.cfg.SSH.SSHD), "OpenSSH_9.2p1", "OpenSSH_8.4p1", 1)
	sshdtest.WriteScript(t, h.cfg.SSH.SSHD, script)
	local := h.cfg.Paths.In("/etc/localtime")
	set := func(name string) {
		if _, err := os.Stat("/usr/share/zoneinfo/" + name); err != nil {
			t.Skip("SKIP: no time zones here:", err)
		}
		if err := errors.Join(os.Symlink("/usr/share/zoneinfo/"+name, local+".new"), os.Rename(local+".new", local)); err != nil {
			t.Fatal(err)
		}
	}
	set("Asia/Tokyo")
	w := foundedOn(t, h)
	var first time.Time
	for _, name := range []string{"Asia/Tokyo", "America/Phoenix", "UTC"} {
		set(name)
		if p := h.push(w); len(p) != 0 {
			t.Errorf("%s: problems %q", name, p)
		}
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(`expiry-time="(\d{14})"`).FindStringSubmatch(h.read(h.inHome(".ssh/a")))
		if m == nil {
			t.Fatalf("no expiry in local time in %s", h.read(h.inHome(".ssh/a")))
		}
		at, err := time.ParseInLocation("20060102150405", m[1], zone)
		if err != nil {
			t.Fatal(err)
		}
		if first.IsZero() {
			first = at
		}
		if !at.Equal(first) {
			t.Errorf("%s: the keys expire at %s, and did at %s", name, at.UTC(), first.UTC())
		}
	}
	if n := h.member().ssh.Repairs(); n != 0 {
		t.Errorf("%d repairs are counted", n)
	}
}
