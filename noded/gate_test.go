package noded

import (
	"crypto/tls"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// identityOf is the certificate by which a node asks the keyserver.
func identityOf(h *host) func() (*tls.Certificate, error) { return h.member().certs.Caller.TLS }

// TestG1IdentityIsNoCandidate: a certificate of the cluster's CA opens what a
// member may do, and nothing more.
func TestG1IdentityIsNoCandidate(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	to := first.member().id.Node
	w.mustPush(to)
	caller := w.caller(identityOf(h))
	for _, m := range rpc.NodedMethods() {
		arg, body := "", any(nil)
		switch {
		case m.Name == rpc.MethodRosterGet.Name:
			arg = w.view.Load().Roster.Hash().String()
		case m.Query != "":
			arg = "1.0"
		case m.MaxBody > 0:
			body = struct{}{}
		}
		var sink []byte
		err := caller.Call(t.Context(), nodedOf(to), m, arg, body, &sink)
		switch {
		case m.Tier >= rpc.TierCandidate:
			wantCode(t, m.Name, err, cluster.CodeNotInMap)
		case m.Tier == rpc.TierMember && err != nil:
			t.Errorf("%s: %v", m.Name, err)
		}
	}
	stranger := w.caller(nil)
	err := stranger.Call(t.Context(), nodedOf(to), rpc.MethodMapGet, "1.0", nil, new([]byte))
	wantCode(t, "stranger", err, cluster.CodeNoCertificate)
}

// TestG2CandidateChangesNothing: a candidate that is not the master reads.
func TestG2CandidateChangesNothing(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	w.promote(second, false)
	to := first.member().id.Node
	w.mustPush(to)
	caller := w.caller(second.masterd.certificate)
	var s rpc.NodeState
	if err := caller.Call(t.Context(), nodedOf(to), rpc.MethodState, "", nil, &s); err != nil {
		t.Errorf("state: %v", err)
	}
	for _, m := range []rpc.Method{rpc.MethodKeyCreate, rpc.MethodKeyDestroy, rpc.MethodHooks, rpc.MethodSSHProbe, rpc.MethodSSHSettle, rpc.MethodProbe} {
		wantCode(t, m.Name, caller.Call(t.Context(), nodedOf(to), m, "", struct{}{}, nil), cluster.CodeNotMaster)
	}
	wantCode(t, "root-keys", caller.Call(t.Context(), nodedOf(to), rpc.MethodRootKeys, "", nil, nil), cluster.CodeNotMaster)
}

// TestG10OnlyTheMapAuthorizes: whatever the master itself asks for, the keys in
// authorized_keys are those of the signed map.
func TestG10OnlyTheMapAuthorizes(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	id := h.member().id.Node
	w.check(h.member().upkeep.Authorize(t.Context())) // no renewal of the expiry is due
	before := h.authorizedKeys()
	evil := sshkeys.KeyOf(newSSHKey(t).PublicKey())
	body := map[string]any{"incarnation": 1, "ssh": []cluster.SSHKey{evil}, "keys": []cluster.SSHKey{evil}}
	wantCode(t, "key-create with a key", w.call(id, rpc.MethodKeyCreate, "", body, nil), cluster.CodeBadFormat)
	if err := w.call(id, rpc.MethodKeyCreate, "", makeKeyRequest(), nil); err != nil {
		t.Fatal(err)
	}
	if after := h.authorizedKeys(); after != before {
		t.Errorf("authorized_keys changed without a map:\n%s", after)
	}
	w.next(func(m *candmap.Map) { m.Candidates[0].SSH = append(m.Candidates[0].SSH, evil) })
	w.mustPush(id)
	if !strings.Contains(h.authorizedKeys(), sshkeys.Comment(first.member().id.Node)) || strings.Count(h.authorizedKeys(), "ssh-ed25519") != 2 {
		t.Errorf("the map's keys:\n%s", h.authorizedKeys())
	}
}

func TestReachMaster(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	w.promote(second, true)
	id, master := second.member().id.Node, first.member().id.Node
	w.next(func(m *candmap.Map) { m.SSHReach = cluster.ReachMaster })
	w.mustPush(id)
	if keys := second.authorizedKeys(); strings.Contains(keys, id.String()) || !strings.Contains(keys, master.String()) {
		t.Errorf("only the master's key should be there:\n%s", keys)
	}
	w.next(func(m *candmap.Map) { m.Master = id })
	w.mustPush(id)
	if keys := second.authorizedKeys(); !strings.Contains(keys, id.String()) || strings.Contains(keys, master.String()) {
		t.Errorf("only the new master's key should be there:\n%s", keys)
	}
}
