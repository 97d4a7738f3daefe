package verify

import (
	"strings"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// A penalty of sshd is reported for the node that imposes it, and not blamed on the network.
func TestPenaltyIsNamed(t *testing.T) {
	for name, isBlocked := range map[string]func(from, to cluster.NodeID) bool{
		"one candidate":  func(from, to cluster.NodeID) bool { return from == statetest.ID(2) && to == statetest.ID(4) },
		"all candidates": func(_, to cluster.NodeID) bool { return to == statetest.ID(4) },
	} {
		f := newField(t)
		f.opts = `{"all_pairs":true}`
		f.logins = func(from, to cluster.NodeID) string {
			if isBlocked(from, to) {
				return "sshd blocks this client temporarily (PerSourcePenalties or MaxStartups)"
			}
			return ""
		}
		if ok, bad := f.run(); ok || len(bad) != 1 {
			t.Fatalf("%s: %t, %q", name, ok, bad)
		}
		if got := f.report.Findings[0]; got.Node != statetest.ID(4) || !strings.Contains(got.Row.Remedy, "penalty") || strings.Contains(got.Row.Remedy, "firewall") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// A node's text that is too long loses its last hint whole.
func TestHintIsNotCutInMidWord(t *testing.T) {
	const hint = "systemctl edit rolekey-noded"
	for room := range len(hint) {
		f := newField(t)
		f.at(4).BlockFaults = refuseLogins(strings.Repeat("x", maxText-room-len("; ")) + "; " + hint)
		f.run()
		if text := f.report.Findings[0].Row.Text; strings.Contains(text, "; s") || !strings.HasSuffix(text, " …") {
			t.Errorf("room for %d bytes: %q", room, text[len(text)-40:])
		}
	}
}

func TestNoLoginFailsUnderStrictPenalties(t *testing.T) {
	f := newField(t)
	f.opts = allPairs
	f.at(2).StrictPenalties = true
	var others atomic.Int32
	f.strangers = func(_ cluster.NodeID, reply *rpc.ProbeReply) error {
		for _, l := range reply.Logins {
			if others.Add(1); l.Node == statetest.ID(2) {
				t.Error("a login that must fail is tried on the node with strict penalties")
			}
		}
		return nil
	}
	if ok, bad := f.run(); !ok || others.Load() == 0 {
		t.Errorf("verdict %t after %d logins: %q", ok, others.Load(), bad)
	}
}
