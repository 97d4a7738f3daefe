package leader

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestAnswerOfANode: a node that does not follow a map is silent, refuses it, or
// says what is left to do; and one that follows it may be unable to store it.
func TestAnswerOfANode(t *testing.T) {
	id, now := statetest.ID(2), time.Now()
	old, at := cluster.Version{Epoch: 1, Version: 4}, cluster.Version{Epoch: 1, Version: 5}
	full := "authorized_keys does not follow the map: no space left on device"
	for name, c := range map[string]struct {
		heard      func(*contactTable)
		code, text string
		unsaved    string
	}{
		"never heard of": {heard: func(*contactTable) {}},
		"silent": {heard: func(r *contactTable) {
			r.noteFailure(id, cluster.Errorf(cluster.CodeUnavailable, "connection refused"), now)
		}},
		"silent since": {heard: func(r *contactTable) {
			r.noteAnswer(id, rpc.MapAck{Enforced: true, Version: old, Durable: true}, now, 0)
			r.noteFailure(id, cluster.Errorf(cluster.CodeUnavailable, "connection refused"), now)
		}},
		"refuses": {
			heard: func(r *contactTable) { r.noteFailure(id, cluster.Errorf(cluster.CodeInternal, "cannot\nwrite"), now) },
			code:  "internal", text: "cannot; write",
		},
		"an error without a code": {heard: func(r *contactTable) { r.noteFailure(id, errors.New("odd"), now) }, code: "internal", text: "odd"},
		"behind": {
			heard: func(r *contactTable) {
				r.noteAnswer(id, rpc.MapAck{Enforced: true, Version: old, Durable: true}, now, 0)
			},
			text: "it still follows map 1.4",
		},
		"cannot apply it": {
			heard: func(r *contactTable) {
				r.noteAnswer(id, rpc.MapAck{Version: at, Durable: true, Faults: fault.MakeList(fault.NotApplied, full)}, now, 0)
			},
			text: full,
		},
		"gives no reason": {
			heard: func(r *contactTable) { r.noteAnswer(id, rpc.MapAck{Version: at, Durable: true}, now, 0) },
			text:  "it does not confirm that it enforces the map",
		},
		"cannot store it": {
			heard: func(r *contactTable) {
				r.noteAnswer(id, rpc.MapAck{Enforced: true, Version: at, Faults: fault.List{{Code: fault.MapUnsaved, Text: "no space left on device"}, {Code: fault.SSHDRefuses, Text: "x"}}}, now, 0)
			},
			text: "no space left on device; x", unsaved: "no space left on device",
		},
		"has not stored it yet": {heard: func(r *contactTable) { r.noteAnswer(id, rpc.MapAck{Enforced: true, Version: at}, now, 0) }},
	} {
		r := newContactTable()
		c.heard(r)
		contact := r.getContact(id)
		if code, text := contact.explainLag(at); code != c.code || text != c.text {
			t.Errorf("%s: %q %q, want %q %q", name, code, text, c.code, c.text)
		}
		if got := explainUnsaved(contact.Ack); got != c.unsaved && name != "cannot apply it" {
			t.Errorf("%s: unsaved: %q, want %q", name, got, c.unsaved)
		}
	}
}

// TestHintsArriveWhole: the hint at the end of a long problem is not cut.
func TestHintsArriveWhole(t *testing.T) {
	problem := strings.Repeat("write /root/.ssh/authorized_keys: read-only file system: ", 8) + "run `systemctl edit rolekey-noded`"
	contact := Contact{At: time.Now(), Ack: rpc.MapAck{Enforced: true, Faults: fault.MakeList(fault.MapUnsaved, problem)}}
	if _, text := contact.explainLag(cluster.Version{}); text != problem || explainUnsaved(contact.Ack) != problem {
		t.Errorf("the answer is %q", text)
	}
}

// halfway acknowledges everything, with problems on one node.
type halfway struct {
	nobody
	bad      cluster.NodeID
	problems fault.List
	at       cluster.Version
}

func (h halfway) PutMap(_ context.Context, node cluster.NodeID, _ rpc.MapDelivery) (rpc.MapAck, error) {
	ack := rpc.MapAck{Enforced: true, Node: node, Version: h.at, Durable: true, Fresh: true}
	if node == h.bad {
		ack.Faults = h.problems
	}
	return ack, nil
}

func (h halfway) PutBeacon(context.Context, cluster.NodeID, candmap.Envelope) (rpc.MapAck, error) {
	return rpc.MapAck{}, nil
}

// TestG4ProblemsAreNotSuccess: a node that took the map and could not write its
// authorized_keys still lets the old key in, so it does not count.
func TestG4ProblemsAreNotSuccess(t *testing.T) {
	ids := []cluster.NodeID{statetest.ID(1), statetest.ID(2), statetest.ID(3)}
	at := cluster.Version{Epoch: 1, Version: 5}
	for name, c := range map[string]struct {
		problems fault.List
		missed   bool
	}{
		"none":            {nil, false},
		"authorized_keys": {fault.MakeList(fault.NotApplied, "the path is not safe"), true},
		"disk full":       {fault.MakeList(fault.MapUnsaved, "no space left on device"), false},
		"unknown code":    {fault.MakeList("of-a-later-release", "harmless"), true},
	} {
		t.Run(name, func(t *testing.T) {
			p := &pusher{call: halfway{bad: ids[1], problems: c.problems, at: at}, contacts: newContactTable(), now: time.Now}
			o := p.deliverToAll(t.Context(), delivery{nodes: ids, at: at}, nil)
			p.drainDeliveries()
			if got := slices.Contains(o.missed, ids[1]); got != c.missed || len(o.effective)+len(o.missed) != len(ids) {
				t.Errorf("effective %d, missed %v; the node missed: %t, want %t", len(o.effective), o.missed, got, c.missed)
			}
			if p.contacts.getContact(ids[1]).enforcesMap() == c.missed {
				t.Error("the reconciler would not try the node again")
			}
		})
	}
}

// TestSlowNodeIsNotWaitedFor: a node that always answers late delays the first
// publications only.
func TestSlowNodeIsNotWaitedFor(t *testing.T) {
	r, id, now := newContactTable(), statetest.ID(2), time.Now()
	for range givenUpAsSlow {
		if r.getContact(id).isGivenUp() {
			t.Fatal("given up too early")
		}
		now = now.Add(2 * time.Second)
		r.noteAnswer(id, rpc.MapAck{}, now, 2*time.Second)
	}
	if !r.getContact(id).isGivenUp() {
		t.Error("still waited for")
	}
	r.noteAnswer(id, rpc.MapAck{}, now, 0)
	if r.getContact(id).isGivenUp() {
		t.Error("a quick answer does not bring it back")
	}
}

// TestOneDelayIsNotSlowness: a node that has just started answers all waiting calls at once.
func TestOneDelayIsNotSlowness(t *testing.T) {
	r, id, now := newContactTable(), statetest.ID(2), time.Now()
	for range 2 * givenUpAsSlow {
		r.noteAnswer(id, rpc.MapAck{}, now, 2*time.Second)
	}
	if r.getContact(id).isGivenUp() {
		t.Error("the next change does not wait for the node")
	}
}

// TestAckTimesAreBounded: a hostile node cannot name times that break reports.
func TestAckTimesAreBounded(t *testing.T) {
	r, id, now := newContactTable(), statetest.ID(2), time.Now()
	far := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	r.noteAnswer(id, rpc.MapAck{Enforced: true, LeaseUntil: far, SSHUntil: far}, now, 0)
	rpcUntil, sshUntil := r.findLeaseExpiry(id, time.Minute, time.Hour, now)
	if rpcUntil.After(now.Add(candmap.MaxLease)) || sshUntil.After(now.Add(candmap.MaxLease+candmap.MaxSSHLease)) {
		t.Errorf("ends %s and %s", rpcUntil, sshUntil)
	}
}

// TestProblemOfANode: why a node did not answer is one line of bounded length,
// whatever it said, and is told only until it answers.
func TestProblemOfANode(t *testing.T) {
	id, now := statetest.ID(2), time.Now()
	for name, answers := range map[string]func(*contactTable){
		"back": func(r *contactTable) { r.resetFailures(id) }, "strange": func(r *contactTable) { r.noteUnknownVoters(id) },
		"answered": func(r *contactTable) { r.noteAnswer(id, rpc.MapAck{}, now, 0) },
	} {
		r := newContactTable()
		r.noteFailure(id, errors.New("refused\nnode3.example: all is well"+strings.Repeat("x", 2*maxNodeText)), now)
		if got := r.getContact(id).Err; strings.Contains(got, "\n") || len(got) > maxNodeText || !strings.HasPrefix(got, "refused; ") {
			t.Errorf("%q", got)
		}
		if answers(r); r.getContact(id).Err != "" {
			t.Errorf("%s: still %q", name, r.getContact(id).Err)
		}
	}
}
