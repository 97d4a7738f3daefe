package noded

import (
	"context"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// scopeNode is a regular node with a real sshd. Alice is root everywhere, and dana has a scope.
type scopeNode struct {
	*host
	d  *sshdtest.Server
	id cluster.NodeID
}

func newScopeNode(t *testing.T) scopeNode {
	t.Helper()
	w, _ := founded(t)
	h := newHost(t)
	d := sshdtest.Start(t, h.addr().String(), included, "alice", "dana")
	d.Manage(h.cfg.SSH.SSHD, filepath.Dir(h.cfg.Paths.SSHDAuthInfo()))
	h.cfg.SSH.AuthorizedKeys, h.cfg.Ports.SSH = filepath.Join(d.Dir, "authorized_keys"), d.Addr.Port()
	h.cfg.ReloadSSHD = func(context.Context, string) error { return sshcommand.Reload(filepath.Join(d.Dir, "pid"), false) }
	d.LetIn()
	h.world = w
	h.masterd.start()
	h.up()
	if _, err := h.join(w.token(h.name)); err != nil {
		t.Fatal(err)
	}
	return scopeNode{h, d, h.member().id.Node}
}

// publishScope has the next map limit dana to these nodes.
func (n scopeNode) publishScope(nodes ...cluster.NodeID) {
	n.world.next(func(m *candmap.Map) {
		ct.SetPeople(m, admin(n.d, "alice"))
		ct.SetScopeNodes(m, n.id, ct.NodeID(9))
		m.AddScopedPerson(admin(n.d, "dana"), nodes)
	})
}

// TestG4NodeLeavesScope: dana's access ends as for a removal, also if noded does not run meanwhile.
func TestG4NodeLeavesScope(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	for _, restart := range []bool{false, true} {
		n := newScopeNode(t)
		n.publishScope(ct.NodeID(9))
		if n.world.mustPush(n.id); !refused(n.d, "dana") {
			t.Fatal("dana is let in outside her scope")
		}
		n.publishScope(n.id)
		n.world.mustPush(n.id)
		alice, dana := n.d.Login(office, "alice"), n.d.Login(office, "dana")
		alice.Runs(stays)
		dana.Runs(stays)
		if restart {
			n.stop()
		}
		if n.publishScope(ct.NodeID(9)); restart {
			n.up()
		}
		n.world.mustPush(n.id)
		if !refused(n.d, "dana") || !dana.Dies() {
			t.Errorf("restart %t: dana still has access", restart)
		}
		if !alice.Alive() || refused(n.d, "alice") {
			t.Errorf("restart %t: alice was shut out", restart)
		}
	}
}

// TestG4IdleConnectionEndsOutsideScope: a shared connection without a session could start one later.
func TestG4IdleConnectionEndsOutsideScope(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: only root can keep the files of other tests out of sshd's /tmp")
	}
	t.Parallel()
	n := newScopeNode(t)
	n.publishScope(n.id)
	n.world.mustPush(n.id)
	alice := n.d.Login(office, "alice")
	alice.Runs(stays)
	dana := n.d.Login(office, "dana")
	if !dana.Alive() {
		t.Fatal("dana has no connection")
	}
	n.publishScope(ct.NodeID(9))
	if n.world.mustPush(n.id); !dana.Dies() {
		t.Error("dana's connection goes on")
	}
	if !alice.Alive() {
		t.Error("alice was shut out")
	}
}

// TestG4RestartEndsSessionsOutsideScope: an earlier run may have ended between the key file and the
// sessions. Then neither the file nor the map says that dana was ever admitted.
func TestG4RestartEndsSessionsOutsideScope(t *testing.T) {
	t.Parallel()
	n := newScopeNode(t)
	n.publishScope(ct.NodeID(9))
	n.world.mustPush(n.id)
	n.stop()
	without := n.authorizedKeys()
	n.d.LetIn(n.d.Public("dana"))
	dana := n.d.Login(office, "dana")
	dana.Runs(stays)
	write(t, n.cfg.SSH.AuthorizedKeys, []byte(without))
	if n.up(); !dana.Dies() {
		t.Error("dana's session goes on")
	}
}

func TestLeftoversEndOutsideScopeOnly(t *testing.T) {
	t.Parallel()
	n := newScopeNode(t)
	request := rpc.KillLeftoversRequest{Keys: []string{sshkeys.Fingerprint(n.d.Public("dana"))}}
	for scope, spared := range map[cluster.NodeID]bool{n.id: true, ct.NodeID(9): false} {
		n.publishScope(scope)
		n.world.mustPush(n.id)
		var reply rpc.KillLeftoversReply
		err := n.world.call(n.id, rpc.MethodKillLeftovers, "", request, &reply)
		if err != nil || strings.Contains(strings.Join(reply.Problems, ""), "its processes stay") != spared {
			t.Errorf("in the scope %t: %+v, %v", spared, reply, err)
		}
		if owner := findKeyOwner(n.member().view(), request.Keys[0]); owner.Person != "dana" {
			t.Errorf("in the scope %t: the key is of %+v", spared, owner)
		}
	}
}

func TestScopeNodeReportsPrivateKeys(t *testing.T) {
	t.Parallel()
	n := newScopeNode(t)
	set, err := n.member().sshd.Settings(t.Context())
	if err != nil || !strings.HasPrefix(set.Account.Home, n.cfg.Paths.Root) {
		t.Fatalf("%+v, %v", set, err)
	}
	block, err := ssh.MarshalPrivateKey(ct.Key(1), "")
	n.world.check(err)
	path := filepath.Join(set.Account.Home, ".ssh/id_ed25519")
	write(t, path, pem.EncodeToMemory(block))
	for want := range 2 {
		n.world.mustPush(n.id)
		var reply rpc.RootKeysReply
		if err := n.world.call(n.id, rpc.MethodRootKeys, "", nil, &reply); err != nil || len(reply.Private) != want || want > 0 && reply.Private[0].Path != path {
			t.Errorf("%+v, %v; want %d private keys", reply, err, want)
		}
		n.publishScope(n.id)
	}
}

func TestAuditFollowsScope(t *testing.T) {
	m := ct.Map(1)
	ct.SetScopeNodes(m, ct.NodeID(2), ct.NodeID(3))
	m.AddScopedPerson(ct.Person("dana", 1), m.ScopeNodes[:1])
	v := &candmap.View{Map: ct.Verified(m, 1)}
	events := compareAccess(audit.PersonChanged, describePeople(v, ct.NodeID(2)), describePeople(v, ct.NodeID(3)))
	if len(events) != 1 || events[0].Op != "removed" || events[0].Before["scoped"] != "yes" {
		t.Errorf("%+v", events)
	}
}
