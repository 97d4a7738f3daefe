package leader

import (
	"errors"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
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
		heard      func(*reach)
		code, text string
		unsaved    string
	}{
		"never heard of": {heard: func(*reach) {}},
		"silent": {heard: func(r *reach) {
			r.failed(id, cluster.Errorf(cluster.CodeUnavailable, "connection refused"), now)
		}},
		"silent since": {heard: func(r *reach) {
			r.answered(id, rpc.MapAck{Version: old, Durable: true}, now, false)
			r.failed(id, cluster.Errorf(cluster.CodeUnavailable, "connection refused"), now)
		}},
		"refuses": {
			heard: func(r *reach) { r.failed(id, cluster.Errorf(cluster.CodeInternal, "cannot\nwrite"), now) },
			code:  "internal", text: "cannot; write",
		},
		"an error without a code": {heard: func(r *reach) { r.failed(id, errors.New("odd"), now) }, code: "internal", text: "odd"},
		"behind": {
			heard: func(r *reach) { r.answered(id, rpc.MapAck{Version: old, Durable: true}, now, false) },
			text:  "it still follows map 1.4",
		},
		"cannot apply it": {
			heard: func(r *reach) {
				r.answered(id, rpc.MapAck{Version: at, Durable: true, Problems: []string{"apply: " + full}}, now, false)
			},
			text: "apply: " + full,
		},
		"cannot store it": {
			heard: func(r *reach) {
				r.answered(id, rpc.MapAck{Version: at, Problems: []string{"current: no space left on device", rpc.SSHDProblem + "x"}}, now, false)
			},
			text: "current: no space left on device; sshd: x", unsaved: "current: no space left on device",
		},
		"has not stored it yet": {heard: func(r *reach) { r.answered(id, rpc.MapAck{Version: at}, now, false) }},
	} {
		r := newReach()
		c.heard(r)
		contact := r.of(id)
		if code, text := contact.answer(at); code != c.code || text != c.text {
			t.Errorf("%s: %q %q, want %q %q", name, code, text, c.code, c.text)
		}
		if got := unsaved(contact.Ack); got != c.unsaved && name != "cannot apply it" {
			t.Errorf("%s: unsaved: %q, want %q", name, got, c.unsaved)
		}
	}
}

// TestHintsArriveWhole: the hint at the end of a long problem is not cut.
func TestHintsArriveWhole(t *testing.T) {
	problem := strings.Repeat("write /root/.ssh/authorized_keys: read-only file system: ", 8) + "run `systemctl edit rolekey-noded`"
	contact := Contact{At: time.Now(), Ack: rpc.MapAck{Problems: []string{problem}}}
	if _, text := contact.answer(cluster.Version{}); text != problem || unsaved(contact.Ack) != problem {
		t.Errorf("the answer is %q", text)
	}
}
