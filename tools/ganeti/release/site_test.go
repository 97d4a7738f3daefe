package release

import (
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

// newSiteWorld returns the full adoption of a site whose nodes share root's key. Without keysBy there is no record.
func newSiteWorld(t *testing.T, keysBy ganeti.KeyManager) *world {
	w := newWorld(t)
	w.ShareKey()
	w.setMode(cluster.GanetiFull)
	w.hasSSH, w.Config.SSHKeyType = true, "dsa"
	for _, m := range w.listAll() {
		m.Retired, m.Authorized, m.Pinned, m.Facts.Installed = m.Authorized, []string{emergencyLine}, true, cluster.GanetiFull
		if keysBy != "" {
			m.Facts.Record = ganeti.Record{KeysBy: keysBy}.MakeSuccessor(w.Config, time.Unix(1, 0))
		}
	}
	return w
}

func (w *world) requireSiteKeys() {
	w.t.Helper()
	w.requireLogins()
	w.requireOnlyCalls("ProveLogins", "AskSSHD", "StoreRecord", "RestoreRetired", "Uninstall", "OfferOwnKey", "ClearRecord")
	for _, m := range w.listAll() {
		if m.Pinned || m.Facts.Record.IsStored() || w.hasSSH || !slices.Equal(m.Authorized, []string{emergencyLine, ganetitest.SharedKey}) {
			w.t.Fatalf("%+v", m)
		}
	}
}

func TestSiteGetsItsKeysBackWhereverARunEnds(t *testing.T) {
	for _, keysBy := range []ganeti.KeyManager{ganeti.ManagedBySite, ""} {
		for n, failed := 2, true; failed; n++ {
			w := newSiteWorld(t, keysBy)
			w.FailFrom(n/2, n%2 == 1)
			open, err := w.run(Options{})
			failed = err != nil || len(open) > 0
			w.requireLogins()
			w.requireRevocable()
			w.FailFrom(0, false)
			w.finish(Options{})
			w.requireSiteKeys()
			w.requirePrinted("node4.example.com regains root access to node1.example.com")
		}
	}
}

func TestSiteIsToldWhatToAdd(t *testing.T) {
	w := newSiteWorld(t, ganeti.ManagedBySite)
	added := w.AddNode(5, false)
	added.Facts.Member, added.Authorized = "rolekey", []string{emergencyLine, ganetitest.SharedKey}
	for _, c := range []struct {
		want   string
		change func()
	}{
		{"its host key is not in", func() {}},
		{"does not admit node1", func() { added.HostKeys, added.Authorized = w.Config.HostKeys, added.Authorized[:1] }},
		{"root has no key", func() {
			added.Authorized, w.findNode(node5).Candidate = append(added.Authorized, ganetitest.SharedKey), true
		}},
	} {
		c.change()
		w.requireOpen(Options{DryRun: true}, node5, c.want)
		w.requireOpen(Options{Leave: true}, node5, c.want)
		w.requireLogins()
	}
	added.RootKey = ganetitest.SharedKey
	w.finish(Options{})
	w.requireSiteKeys()
}

func TestSiteNeedsNoMajority(t *testing.T) {
	w := newSiteWorld(t, ganeti.ManagedBySite)
	w.noMajority, w.expired = true, true
	w.requireOpen(Options{}, "", "majority")
	w.requireLogins()
}

func TestChoiceOfManagerOutlastsTheRun(t *testing.T) {
	w := newSiteWorld(t, ganeti.ManagedByGaneti)
	w.requireError("ssh_key_type is dsa")
	w.Config.SSHKeyType = "rsa"
	w.requireError("share root's key")
	w.Machine(node4).Down = true
	w.requireOpen(Options{KeysBy: ganeti.ManagedBySite}, node4, "not released")
	w.Machine(node4).Down = false
	w.finish(Options{})
	w.requireSiteKeys()
}

func TestRegularNodeCannotChooseTheManager(t *testing.T) {
	w := newAdoptedWorld(t)
	w.Machine(node3).Facts.Record = ganeti.Record{KeysBy: ganeti.ManagedBySite}.MakeSuccessor(w.Config, time.Now())
	w.Machine(node3).Facts.Identities = []ganeti.Identity{ganetitest.MakeIdentity(node1, w.Machine(node1).RootKey, "/root/.ssh/id_rsa")}
	line := "node2.example.com " + ganetitest.MakeKey("the site's line")
	w.Machine(node1).KnownHosts = append(w.Machine(node1).KnownHosts, line)
	w.finish(Options{})
	if w.requireReleased(Options{}); !slices.Contains(w.Machine(node5).KnownHosts, line) {
		t.Errorf("known_hosts: %q", w.Machine(node5).KnownHosts)
	}
}

func TestPurgedNodeGetsItsOwnRemedy(t *testing.T) {
	w := newAdoptedWorld(t)
	w.Machine(node4).Facts.Member, w.pending = "", []cluster.Name{node4}
	w.requireOpen(Options{}, node4, "lost that identity")
}
