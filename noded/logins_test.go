package noded

import (
	"encoding/base64"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/noded/logins"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

// TestG4SessionsAfterCrash: a node crashes after it wrote authorized_keys and the
// map, and before it ended the revoked sessions. It ends them when it starts again.
func TestG4SessionsAfterCrash(t *testing.T) {
	t.Parallel()
	first := newHost(t)
	l, err := net.Listen("tcp", netip.AddrPortFrom(first.addr(), 0).String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	first.cfg.Ports.SSH = l.Addr().(*net.TCPAddr).AddrPort().Port()
	w := foundedOn(t, first)
	second := joined(t, w)
	w.promote(second, true)
	id := first.member().id.Node
	w.mustPush(id)
	set, err := first.d.sshd.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	open := sshdtest.Pretend(t, l, "sshd: "+set.Account.Name+"@pts/0", second.addr())

	crashed := errors.New("crash")
	first.upWith(func(step string) error {
		if step == "sweep" {
			return crashed
		}
		return nil
	})
	w.demote(second.member().id.Node)
	if ack := w.mustPush(id); !ack.Durable || len(ack.Faults) != 1 || !strings.Contains(listProblems(ack)[0], "crash") {
		t.Fatalf("ack %+v", ack)
	}
	if strings.Contains(first.authorizedKeys(), second.member().id.Node.String()) || !open.Alive() {
		t.Fatal("the crash did not come between authorized_keys and the sweep")
	}
	first.up()
	select {
	case <-open.Exited:
	case <-time.After(patience):
		t.Error("the session goes on after the restart")
	}
}

// TestG4Returned: a node loses its role and gets it back with another key while
// noded is down. When noded starts, it ends the sessions by the old key. It also
// ends sessions if authorized_keys accepted keys meanwhile that no map authorizes.
func TestG4Returned(t *testing.T) {
	t.Parallel()
	first := newHost(t)
	l, err := net.Listen("tcp", netip.AddrPortFrom(first.addr(), 0).String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	w := foundedOn(t, first)
	second := joined(t, w)
	w.promote(second, false)
	id, other := first.member().id.Node, second.member().id.Node
	w.mustPush(id)
	w.mustPush(other)
	set, err := first.d.sshd.Settings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	file := first.authorizedKeys()
	ends := func(why string, do func()) {
		t.Helper()
		first.poll("what was revoked before is done", func() bool { return !exists(filepath.Join(first.cfg.Paths.NodeDir(), cleanupFile)) })
		open := sshdtest.Pretend(t, l, "sshd: "+set.Account.Name+"@pts/0", second.addr())
		first.stop()
		do()
		select {
		case <-open.Exited:
		case <-time.After(patience):
			t.Errorf("%s: the session goes on", why)
		}
	}
	ends("the role came back", func() {
		w.demote(other)
		w.mustPush(other)
		key := second.cfg.Paths.SSHKey()
		second.poll("the key is gone", func() bool { return !exists(key) })
		w.promote(second, false)
		first.up()
		w.mustPush(id)
	})
	w.demote(other)
	w.mustPush(id)
	ends("an old file came back", func() {
		if err := os.WriteFile(first.cfg.SSH.AuthorizedKeys, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		first.up()
	})
}

// TestG4WhoMayLogIn: these keys may log in: those of the map, from their addresses
// and until they expire, and those in foreign lines, unless a map has revoked them.
func TestG4WhoMayLogIn(t *testing.T) {
	t.Parallel()
	first := newHost(t)
	var passed atomic.Int64
	first.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(passed.Load())) }
	first.cfg.Unwatched = true
	w := foundedOn(t, first)
	second := joined(t, w)
	w.promote(second, true)
	m := first.member()
	w.mustPush(m.id.Node)
	lost, _ := second.d.keys.Newest(nil)
	own, _ := first.d.keys.Newest(nil)
	admin := sshkeys.KeyOf(newSSHKey(t).PublicKey())
	first.appendKeys("# a comment\nfrom=\"192.0.2.0/24\",restrict " + keyLine(admin) + "\n" + keyLine(*lost) + "\n")
	check := func(when string, want map[string]bool) {
		t.Helper()
		ours, foreign := m.ssh.Admitted(t.Context(), m.keeper.View())
		a := logins.Access{Ours: ours, Foreign: foreign}
		for name, c := range map[string]struct {
			key  cluster.SSHKey
			from netip.Addr
		}{
			"admin": {admin, second.addr()}, "own": {*own, first.addr()}, "own from another": {*own, second.addr()},
			"lost": {*lost, second.addr()}, "unknown": {sshkeys.KeyOf(newSSHKey(t).PublicKey()), first.addr()},
		} {
			if got := a.Lets(c.key, c.from); got != want[name] {
				t.Errorf("%s: %s: %v", when, name, got)
			}
		}
	}
	check("before", map[string]bool{"admin": true, "own": true, "lost": true})
	w.demote(second.member().id.Node)
	w.mustPush(m.id.Node)
	check("after", map[string]bool{"admin": true, "own": true})
	passed.Store(int64(m.keeper.View().Map.SSHLease() + time.Second))
	check("expired", map[string]bool{"admin": true})
}

func keyLine(k cluster.SSHKey) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
}

// TestSettleByMap: a node answers if it has the map that is asked about, or a newer
// one, and refuses if it has an older one.
func TestSettleByMap(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	id := first.member().id.Node
	w.mustPush(id)
	caller := w.caller(first.masterd.certificate)
	for _, clients := range []bool{false, true} {
		at := first.member().keeper.View().At()
		req := rpc.SSHSettleRequest{Version: at, Clients: clients, WaitMS: patience.Milliseconds()}
		var reply rpc.SSHSettleReply
		err := caller.Call(t.Context(), nodedOf(id), rpc.MethodSSHSettle, "", req, &reply)
		if err != nil || !reply.Settled && !clients { // ssh of other tests may be connecting
			t.Errorf("clients %v: %+v, %v", clients, reply, err)
		}
		req.Version.Version++
		wantCode(t, "a map to come", caller.Call(t.Context(), nodedOf(id), rpc.MethodSSHSettle, "", req, &reply), cluster.CodeConflict)
	}
}

// TestRootKeys: the master learns by which keys people reach root on a node.
func TestRootKeys(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	person := sshdtest.NewKey(t).PublicKey()
	if err := os.Mkdir(filepath.Dir(h.cfg.SSH.AuthorizedKeys), 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, h.cfg.SSH.AuthorizedKeys, ssh.MarshalAuthorizedKey(person))
	w := foundedOn(t, h)
	w.mustPush(h.member().id.Node)
	var reply rpc.RootKeysReply
	err := w.caller(h.masterd.certificate).Call(t.Context(), nodedOf(h.member().id.Node), rpc.MethodRootKeys, "", nil, &reply)
	if err != nil || len(reply.Keys) != 1 || !reply.Keys[0].Key.Equal(sshkeys.KeyOf(person)) || reply.Keys[0].File != h.cfg.SSH.AuthorizedKeys {
		t.Errorf("%+v, %v", reply, err)
	}
}

// TestG4RemovalWhileDown: a node that missed a removal ends the person's idle connection,
// although the file of a colleague's killed sshd makes it doubtful, and audits that.
func TestG4RemovalWhileDown(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob")
	id := h.member().id.Node
	w.admins(admin(d, "alice"), admin(d, "bob"))
	w.mustPush(id)
	h.stop()
	alice := d.Login(office, "alice")
	alice.Alive()
	if session, err := d.Login(office, "bob").NewSession(); err == nil {
		_ = session.Run("kill -9 $PPID")
	}
	w.admins(admin(d, "bob"))
	h.up()
	w.mustPush(id)
	if !alice.Dies() {
		t.Fatal("the connection goes on")
	}
	h.stop()
	log, key := readAudit(t, h.cfg.Paths.NodedAudit()), sshkeys.Fingerprint(d.Public("alice"))
	if ended := linesOf(log, audit.SessionsEnded); !slices.ContainsFunc(ended, func(l auditLine) bool {
		return l.Before["possible_person"] == "alice" && l.Before["possible_key"] == key
	}) {
		t.Errorf("ended: %+v", ended)
	}
	if changed := linesOf(log, audit.PersonChanged); len(changed) != 3 || changed[2].Target != "alice" || changed[2].Before["key1"] != key {
		t.Errorf("changes of people: %+v", changed)
	}
}
