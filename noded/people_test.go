package noded

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshcommand"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

const (
	included = "Include dropins/*.conf"
	office   = "127.66.0.3"            // where all people of these tests are
	stays    = "echo ready; read line" // a session until its connection ends
	until    = 2500 * time.Millisecond // bob's access, from the map on
)

// administered is a cluster of one node with a real sshd, which noded configures.
func administered(t *testing.T, options string, people ...string) (*world, *host, *sshdtest.Server) {
	t.Helper()
	return administer(t, newHost(t), options, people...)
}

// administer makes such a cluster of a host that does not run yet.
func administer(t *testing.T, h *host, options string, people ...string) (*world, *host, *sshdtest.Server) {
	t.Helper()
	d := sshdtest.Start(t, h.addr().String(), options, people...)
	d.Manage(h.cfg.SSH.SSHD, filepath.Dir(h.cfg.Paths.SSHDAuthInfo()))
	h.cfg.SSH.AuthorizedKeys, h.cfg.Ports.SSH = filepath.Join(d.Dir, "authorized_keys"), d.Addr.Port()
	h.cfg.ReloadSSHD = func(context.Context, string) error { return sshcommand.Reload(filepath.Join(d.Dir, "pid"), false) }
	d.LetIn()
	return foundedOn(t, h), h, d
}

// admins has the next map list these people.
func (w *world) admins(list ...candmap.Person) {
	w.t.Helper()
	w.next(func(m *candmap.Map) { m.PeopleLeaseSeconds, m.People = 30*86400, append([]candmap.Person{}, list...) })
}

func admin(d *sshdtest.Server, name string) candmap.Person {
	return candmap.Person{Name: name, SSH: []cluster.SSHKey{d.Public(name)}}
}

func refused(d *sshdtest.Server, name string) bool {
	_, err := d.Connect(office, ssh.PublicKeys(d.Keys[name]))
	return err != nil
}

// TestG4PeopleOfTheMap: when a node has acknowledged the map that removes alice, her session
// has ended and her key opens nothing. Bob, at the same address, notices nothing.
func TestG4PeopleOfTheMap(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice", "bob")
	id := h.member().id.Node
	if !refused(d, "alice") {
		t.Fatal("alice is let in before the map lists her")
	}
	w.admins(admin(d, "alice"), admin(d, "bob"))
	if ack := w.mustPush(id); time.Until(ack.PeopleUntil) < 29*24*time.Hour {
		t.Errorf("acknowledged with %+v", ack)
	}
	alice, bob := d.Login(office, "alice"), d.Login(office, "bob")
	alice.Runs(stays)
	bob.Runs(stays)
	w.admins(admin(d, "bob"))
	w.mustPush(id)
	if !refused(d, "alice") || !alice.Dies() {
		t.Error("alice still has access")
	}
	if !bob.Alive() || refused(d, "bob") {
		t.Error("bob was shut out")
	}
}

// TestG4PeopleEndByThemselves: a person's time is over while the node hears nothing, or while
// its noded does not run.
func TestG4PeopleEndByThemselves(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	for _, restart := range []bool{false, true} {
		h := newHost(t)
		var held atomic.Pointer[time.Time] // what noded's clock shows; nil: it runs
		h.cfg.Now = func() time.Time { return *cmp.Or(held.Load(), new(time.Now())) }
		w, _, d := administer(t, h, included, "alice", "bob")
		bob := admin(d, "bob")
		w.admins(admin(d, "alice"), bob)
		w.mustPush(h.member().id.Node)
		one, other := d.Login(office, "alice"), d.Login(office, "bob")
		one.Runs(stays)
		other.Runs(stays)
		if restart {
			held.Store(new(time.Now())) // this run does not see bob's end
		}
		bob.Until = candmap.Stamp(time.Now().Add(until))
		w.admins(admin(d, "alice"), bob)
		w.mustPush(h.member().id.Node)
		if restart {
			h.stop()
			held.Store(nil)
			time.Sleep(time.Until(bob.Until)) // why-sleep: noded must not run at that moment
			if !other.Alive() {
				t.Error("the session ended without noded")
			}
			h.up()
		}
		endsInTime := other.Dies() && !time.Now().Before(bob.Until.Add(-time.Second))
		// why-sleep: the session can end before the line is gone, and sshd honors that during its last second
		time.Sleep(time.Until(bob.Until.Truncate(time.Second).Add(time.Second)))
		if !endsInTime || !refused(d, "bob") {
			t.Errorf("restart %v: bob has access until %s, and now it is %s", restart, bob.Until, time.Now())
		}
		if !one.Alive() || refused(d, "alice") {
			t.Errorf("restart %v: alice was shut out", restart)
		}
	}
}

// TestPeopleInEveryMode: people's keys stand in authorized_keys also if sshd asks noded for
// those of nodes, and if the map is stale.
func TestPeopleInEveryMode(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, h, f := foundedWithSSHD(t)
	key := newSSHKey(t)
	id, alice := h.member().id.Node, candmap.Person{Name: "alice", SSH: []cluster.SSHKey{sshkeys.KeyOf(key.PublicKey())}}
	for _, way := range []cluster.SSHAuthorize{cluster.AuthorizeFile, cluster.AuthorizeCommand} {
		w.authorizeBy(way)
		w.admins(alice)
		w.next(func(m *candmap.Map) { m.LeaseSeconds = 1 })
		w.mustPush(id)
		await(t, h.member(), "the map becomes stale", func() bool { return !h.member().keeper.Fresh() })
		if err := f.opens(key); err != nil || !strings.Contains(h.authorizedKeys(), "rolekey:person:alice") {
			t.Errorf("%s: %v, the file is\n%s", way, err, h.authorizedKeys())
		}
		var s rpc.NodeState
		h.member().ssh.State(t.Context(), h.member().keeper.View(), &s)
		if !slices.ContainsFunc(s.People, alice.SSH[0].Equal) || slices.ContainsFunc(s.Authorized, alice.SSH[0].Equal) {
			t.Errorf("%s: the node tells %+v", way, s)
		}
		w.next(func(m *candmap.Map) { m.LeaseSeconds = 120 })
		w.admins()
		w.mustPush(id)
		if f.opens(key) == nil {
			t.Errorf("%s: alice was removed, and is let in", way)
		}
	}
}

// TestAuthInfoDropIn: noded has sshd tell the keys of sessions, and takes that back with the
// rest. It reports a setting of the administrator that goes before its own.
func TestAuthInfoDropIn(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	for options, problem := range map[string]string{
		included:                         "",
		"ExposeAuthInfo no\n" + included: "",
		"Match User *\nExposeAuthInfo no\nMatch all\n" + included: "its configuration says ExposeAuthInfo no (",
		"# nothing": "put this line at its beginning: Include ",
	} {
		w, h, d := administered(t, options, "alice")
		path, id := h.cfg.Paths.SSHDAuthInfo(), h.member().id.Node
		text := func(ack rpc.MapAck) string { return strings.Join(listProblems(ack), "; ") }
		if ack := w.mustPush(id); !exists(path) || strings.Contains(text(ack), "recognised") {
			t.Errorf("%q, without people: drop-in %v, %s", options, exists(path), text(ack))
		}
		w.admins(admin(d, "alice"))
		if ack := w.mustPush(id); strings.Contains(text(ack), "recognised") != (problem != "") || !strings.Contains(text(ack), problem) {
			t.Errorf("%q: %s", options, text(ack))
		}
		reply, err := h.member().serveRootKeys(t.Context(), nil)
		if keys := reply.(rpc.RootKeysReply); err != nil || !strings.Contains(keys.Sessions, problem) || (keys.Sessions != "") != (problem != "") {
			t.Errorf("%q: %+v, %v", options, reply, err)
		}
		told := d.Login(office, "alice").Runs("echo told:$SSH_USER_AUTH; exec cat") != "told:"
		if told != (problem == "") {
			t.Errorf("%q: sshd tells the key: %v", options, told)
		}
		if problem != "" {
			continue
		}
		w.next(func(m *candmap.Map) { m.Candidates[0].SSH, m.People = nil, []candmap.Person{} })
		w.mustPush(id)
		if exists(path) || strings.Contains(h.authorizedKeys(), "rolekey") {
			t.Errorf("%q: with ssh_setup=no something is left", options)
		}
	}
}

// TestSSHDThatCannotBeAsked: the node does not claim that it recognises the sessions of people.
func TestSSHDThatCannotBeAsked(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	w := foundedOn(t, h)
	w.next(func(*candmap.Map) {})
	w.mustPush(h.member().id.Node)
	if reply, err := h.member().serveRootKeys(t.Context(), nil); err != nil || reply.(rpc.RootKeysReply).Sessions == "" {
		t.Errorf("%+v, %v", reply, err)
	}
}

func TestLeaveTakesPeopleAway(t *testing.T) {
	t.Parallel()
	w, h, d := administered(t, included, "alice")
	w.admins(admin(d, "alice"))
	w.mustPush(h.member().id.Node)
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true, DeleteAdminKeys: true}, nil); err != nil {
		t.Fatal(err)
	}
	if exists(h.cfg.Paths.SSHDAuthInfo()) || h.authorizedKeys() != "" || !refused(d, "alice") {
		t.Errorf("left, and the file has\n%s", h.authorizedKeys())
	}
}
