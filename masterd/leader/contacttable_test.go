package leader

import (
	"errors"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding/fault"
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
