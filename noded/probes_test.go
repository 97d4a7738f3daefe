package noded

import (
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
)

// TestG1ProbeIsRefused: a node that is no candidate attempts to read what only
// candidates may, and to log in with a stranger's key, and tells the truth about
// the answers.
func TestG1ProbeIsRefused(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	to, from := first.member().id.Node, second.member().id.Node
	w.mustPush(to)
	w.mustPush(from)
	second.allowCalls()
	var reply rpc.ProbeReply
	if err := w.call(from, rpc.MethodProbe, "", rpc.ProbeRequest{Calls: []cluster.NodeID{to, {9}}, Logins: []cluster.NodeID{{9}}}, &reply); err != nil {
		t.Fatal(err)
	}
	if c := reply.Calls[0]; c.Node != to || c.Identity != cluster.CodeNotInMap || c.Nothing != cluster.CodeNoCertificate || c.Error != "" {
		t.Errorf("%+v", c)
	}
	if c := reply.Calls[1]; c.Identity == rpc.ProbeServed || c.Nothing == rpc.ProbeServed || c.Error == "" {
		t.Errorf("a node that there is not: %+v", c)
	}
	if l := reply.Logins[0]; l.Outcome != rpc.LoginUndecided || l.Error == "" {
		t.Errorf("a node that there is not: %+v", l)
	}
	caller := w.caller(second.member().certs.Caller.TLS)
	wantCode(t, "a node asks", caller.Call(t.Context(), nodedOf(to), rpc.MethodProbe, "", rpc.ProbeRequest{}, nil), cluster.CodeNotInMap)
}

func TestProbeIsBounded(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	id := first.member().id.Node
	err := w.call(id, rpc.MethodProbe, "", rpc.ProbeRequest{Logins: make([]cluster.NodeID, rpc.MaxProbeTargets+1)}, nil)
	wantCode(t, "too many", err, cluster.CodeTooLarge)
	err = w.call(id, rpc.MethodProbe, "", map[string]any{"calls": []string{}, "logins": []string{}, "command": "x"}, nil)
	wantCode(t, "unknown field", err, cluster.CodeBadFormat)
}
