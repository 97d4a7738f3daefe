package noded

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/noded/sshdtest"
	"rolekey/rpc"
)

// matches makes the host's sshd answer by who logs in: the guest, or anybody else.
func (h *host) matches(guest netip.Addr, his, others string) (dir string) {
	h.t.Helper()
	h.asks("")
	return sshdtest.Matching(h.t, h.cfg.SSH.SSHD, guest, his, others)
}

// TestG4KeysWhereTheyAreRead: the block goes to each file that sshd reads for a
// candidate. sshd is asked once for all who are alike.
func TestG4KeysWhereTheyAreRead(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.asks("authorizedkeysfile .ssh/a\n")
	w := foundedOn(t, h)
	other := joined(t, w)
	w.promote(other, false)
	asked := filepath.Join(h.matches(other.addr(), "authorizedkeysfile .ssh/ck\n", "authorizedkeysfile .ssh/a\n"), "asked")
	p := listProblems(w.mustPush(h.member().id.Node))
	if len(p) != 0 || !h.hasBlock(h.inHome(".ssh/ck")) || !h.hasBlock(h.inHome(".ssh/a")) {
		t.Errorf("problems %q", p)
	}
	// noded may have noticed the other configuration before the map came, and asked for each.
	earlier := strings.Count(h.read(asked), "\n")
	h.member().sshd.Forget()
	h.push(w)
	runs := strings.Count(h.read(asked), "\n") - earlier
	for range 5 {
		h.push(w)
	}
	if now := strings.Count(h.read(asked), "\n") - earlier; now != runs || runs != 2 {
		t.Errorf("sshd ran %d times, and %d times for maps that change nothing", runs, now-runs)
	}
	w.demote(other.member().id.Node)
	key := other.read(other.cfg.Paths.SSHPublicKey())[:70]
	if p := h.push(w); len(p) != 0 || strings.Contains(h.read(h.inHome(".ssh/ck"))+h.read(h.inHome(".ssh/a")), key) {
		t.Errorf("demoted: problems %q, and its key stays", p)
	}
}

// TestG4RefusedGuest: verify hears who is refused, and why.
func TestG4RefusedGuest(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.matches(h.addr(), "authorizedkeysfile .ssh/a\nallowusers deploy\nforcecommand /bin/x\n", "authorizedkeysfile .ssh/a\n")
	w := foundedOn(t, h)
	p := h.push(w)
	want := "its configuration says AllowUsers deploy"
	if len(p) != 1 || !strings.HasPrefix(p[0], "sshd: ") || !strings.HasSuffix(p[0], want) {
		t.Errorf("problems %q", p)
	}
	var s rpc.NodeState
	h.member().ssh.State(t.Context(), h.member().keeper.View(), &s)
	if len(s.SSHVerdicts) != 1 || len(s.SSHVerdicts[0].Refused) != 1 || s.SSHVerdicts[0].Forced != "ForceCommand /bin/x" {
		t.Errorf("verdicts %+v", s.SSHVerdicts)
	}
}

// TestG4RevocationWithABrokenConfiguration: a mistake in sshd_config keeps no
// revoked key in force, in this run or in the next.
func TestG4RevocationWithABrokenConfiguration(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	dir := h.matches(h.addr(), "authorizedkeysfile .ssh/a\n", "")
	w := foundedOn(t, h)
	other := joined(t, w)
	for _, restart := range []bool{false, true} {
		w.mustPush(other.member().id.Node)
		w.promote(other, false)
		w.mustPush(h.member().id.Node)
		key := other.read(other.cfg.Paths.SSHPublicKey())[:70]
		if !strings.Contains(h.read(h.inHome(".ssh/a")), key) {
			t.Fatalf("restart %v: the candidate's key is not there", restart)
		}
		write(t, filepath.Join(dir, "broken"), nil)
		write(t, h.cfg.SSH.SSHDConfig, []byte("broken\n"))
		if restart {
			h.stop()
			h.up()
		}
		w.demote(other.member().id.Node)
		p := listProblems(w.mustPush(h.member().id.Node))
		if strings.Contains(h.read(h.inHome(".ssh/a")), key) {
			t.Errorf("restart %v: the revoked key stays", restart)
		}
		if !slices.ContainsFunc(p, func(p string) bool {
			return strings.HasPrefix(p, "sshd: ") && strings.Contains(p, "Bad configuration option")
		}) {
			t.Errorf("restart %v: problems %q", restart, p)
		}
		if err := os.Remove(filepath.Join(dir, "broken")); err != nil {
			t.Fatal(err)
		}
		write(t, h.cfg.SSH.SSHDConfig, []byte("good\n"))
		if p := h.push(w); len(p) != 0 {
			t.Errorf("restart %v: afterwards %q", restart, p)
		}
	}
}

// TestG4RevocationWithoutHostKeys: a machine whose host keys are not made yet
// follows the map all the same.
func TestG4RevocationWithoutHostKeys(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.asks("authorizedkeysfile .ssh/a\n")
	w := foundedOn(t, h)
	h.stop()
	if err := errors.Join(os.Remove(h.cfg.SSH.HostKeys[0]), os.Remove(h.inHome(".ssh/a"))); err != nil {
		t.Fatal(err)
	}
	h.up()
	if p := h.push(w); len(p) != 0 || !h.hasBlock(h.inHome(".ssh/a")) {
		t.Errorf("problems %q", p)
	}
}
