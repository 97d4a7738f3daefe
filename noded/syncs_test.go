package noded

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/noded/sshdtest"
)

// syncWatchers maps the path of a file to a func() that runs whenever the file is synced.
var syncWatchers sync.Map

func reportSync(path string, synced bool) {
	if watcher, ok := syncWatchers.Load(path); ok && synced {
		watcher.(func())()
	}
}

// TestG4RevocationPrecedesSync: a removed node has lost its key and its session by the time known_hosts
// is synced. A demotion and the removal of a person do not sync that file.
func TestG4RevocationPrecedesSync(t *testing.T) {
	t.Parallel()
	first := newHost(t)
	l, err := net.Listen("tcp", netip.AddrPortFrom(first.addr(), 0).String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	first.cfg.Ports.SSH = l.Addr().(*net.TCPAddr).AddrPort().Port()
	w := foundedOn(t, first)
	demoted, removed := joined(t, w), joined(t, w)
	id, removedID := first.member().id.Node, removed.member().id.Node
	w.mustPush(demoted.member().id.Node)
	w.promote(demoted, false)
	w.mustPush(removedID)
	w.promote(removed, false)
	w.next(func(m *candmap.Map) { ct.SetPeople(m, ct.Person("bob", 1)) })
	w.mustPush(id)
	first.poll("the files follow the map", func() bool { return len(first.member().upkeep.ListPending()) == 0 })

	set, err := first.d.sshd.Settings(t.Context())
	w.check(err)
	session := sshdtest.Pretend(t, l, "sshd: "+set.Account.Name+"@pts/0", removed.addr())

	var syncs atomic.Int32
	syncWatchers.Store(first.cfg.SSH.KnownHosts, func() {
		syncs.Add(1)
		if strings.Contains(first.authorizedKeys(), removedID.String()) {
			t.Error("known_hosts is synced while authorized_keys has the key")
		}
		select {
		case <-session.Exited:
		case <-time.After(patience):
			t.Error("the end of the session waits for the sync of known_hosts")
		}
	})
	defer syncWatchers.Delete(first.cfg.SSH.KnownHosts)

	w.demote(demoted.member().id.Node)
	w.next(func(m *candmap.Map) { ct.SetPeople(m) })
	w.mustPush(id)
	if got := syncs.Load(); got != 0 {
		t.Fatalf("known_hosts was synced %d times although no host has changed", got)
	}

	w.demote(removedID)
	w.next(func(*candmap.Map) {
		w.nodes = slices.DeleteFunc(w.nodes, func(n candmap.RosterNode) bool { return n.UUID == removedID })
	})
	w.mustPush(id)
	if syncs.Load() == 0 {
		t.Error("the removal was acknowledged before known_hosts was synced")
	}
}
