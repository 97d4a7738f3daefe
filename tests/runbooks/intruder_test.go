package runbooks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// TestBrokenCandidate: an intruder copied the whole disk of a candidate. After the
// runbook, every node refuses all keys on it, for SSH and RPC.
func TestBrokenCandidate(t *testing.T) {
	w := startManaged(t, lab.Config{Nodes: 4, CandidatePoolSize: 3})
	w.moved = []string{"/var/lib/rolekey", "$ROLEKEY_ROOT/var/lib/rolekey"}
	in := w.breakIn()
	broken, err := w.Node(w.Ctx, "node3")
	w.Check(err)
	disk := filepath.Join(t.TempDir(), "disk")
	w.Check(os.MkdirAll(filepath.Join(disk, "var/lib/rolekey"), 0o700))
	w.copyState(filepath.Join(broken.Root, "var/lib/rolekey"), filepath.Join(disk, "var/lib/rolekey"))
	key := filepath.Join(disk, "var/lib/rolekey/ssh/id")
	others, err := w.Others(w.Ctx, broken.Name)
	w.Check(err)
	if err := w.LoginWith(w.Ctx, key, broken, others[0]); err != nil {
		t.Fatalf("the stolen key never opened anything: %v", err)
	}
	w.follow("candidate that was broken into", pause{"noded join", func() {
		in.shutOut(w.runbook)
		w.reinstall("node3")
	}})
	w.healthy(4)
	in.check(false)
	for _, n := range others {
		if err := kit.ShutOut(w.LoginWith(w.Ctx, key, broken, n)); err != nil {
			t.Errorf("SSH to %s: %v", n.Name, err)
		}
		cmd, err := lab.HelperCmd(broken.Name, "intrude", disk, broken.Address, w.Noded(n).String())
		w.Check(err)
		if r, err := w.Run(w.Ctx, cmd); err != nil || r.Code != 0 {
			t.Errorf("RPC to %s: %v: %s", n.Name, err, r.Stderr)
		}
	}
}

// intrude calls noded with the candidate certificate from a stolen disk and from its
// owner's address. It succeeds if the call is refused.
func intrude(args []string) int {
	err := func() error {
		loot, err := kit.Steal(lab.Node{Name: "stolen", Root: args[0], Address: args[1]})
		if err != nil {
			return err
		}
		to, err := netip.ParseAddrPort(args[2])
		if err != nil {
			return err
		}
		if loot.Candidate == nil {
			return errors.New("the disk has no candidate certificate")
		}
		answer, err := loot.Caller(loot.Candidate).Call(context.Background(), to, http.MethodGet, "/v1/state", nil, nil)
		return kit.Refused(answer, err, "not_in_roster", "not_in_map", "no_certificate")
	}()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
