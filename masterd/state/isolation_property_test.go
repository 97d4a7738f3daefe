package state_test

import (
	"fmt"
	"net/netip"
	"testing"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
)

// scopeHistory runs random commands of root and of the remote API on nodes 2 to 4.
type scopeHistory struct {
	isolationLab
	t *rapid.T
}

// scopedLogin is a person on one machine.
type scopedLogin struct {
	person      string
	node        cluster.NodeID
	incarnation uint64
}

func listScopedLogins(s *state.State) map[scopedLogin]bool {
	all := map[scopedLogin]bool{}
	for id, n := range s.Nodes {
		for _, p := range s.HeadMap().ListPeopleOn(id) {
			all[scopedLogin{p.Name, id, n.Incarnation}] = true
		}
	}
	return all
}

func (h scopeHistory) drawBool() bool { return rapid.Bool().Draw(h.t, "flag") }

func (h scopeHistory) drawSwitch() *bool { return rapid.Ptr(rapid.Bool(), true).Draw(h.t, "switch") }

func (h scopeHistory) drawTags() []string {
	return rapid.SampledFrom([][]string{nil, {"db"}, {"web"}, {"db", "web"}}).Draw(h.t, "tags")
}

// runCommand tries one command about node i. It reports whether that was root's consent to clear the mark.
func (h scopeHistory) runCommand(i int, remote bool) (unmarks bool) {
	id := statetest.ID(i)
	var job *state.JobUpdate
	if remote {
		job = h.submitRemote()
	}
	change := state.NodeChange{Node: id, Job: job}
	switch rapid.IntRange(0, 9).Draw(h.t, "command") {
	case 0, 1:
		change.AddTags, change.DelTags = h.drawTags(), h.drawTags()
	case 2, 3:
		change.Flags, change.Isolate = &state.FlagPatch{MasterCandidate: new(false), MasterCapable: new(false)}, h.drawBool()
	case 4:
		change.Flags, change.Unmark = &state.FlagPatch{MasterCapable: h.drawSwitch(), Offline: h.drawSwitch()}, h.drawBool()
	case 5:
		change.Flags, change.Keys = &state.FlagPatch{MasterCandidate: new(true), MasterCapable: h.drawSwitch()}, new(statetest.Keys(i, 0))
	case 6:
		name := rapid.SampledFrom([]cluster.Name{statetest.Name(i), cluster.Name(fmt.Sprintf("other%d.lab.test", i))}).Draw(h.t, "name")
		at := statetest.Addr(i + 10*rapid.IntRange(0, 1).Draw(h.t, "address"))
		_, _ = h.Try(state.KindNodeAddress, state.NodeAddress{Node: id, Name: &name, Addresses: []netip.Addr{at}, Job: job})
		return false
	case 7:
		_, _ = h.Try(state.KindNodeRemove, state.NodeRemove{Node: id, Job: job})
		return false
	default:
		_ = h.admit(i, func(r *pki.Record) { r.MasterCapable, r.Tags, r.Remote = h.drawSwitch(), h.drawTags(), remote })
		return false
	}
	_, err := h.Try(state.KindNodeChange, change)
	return err == nil && change.Unmark && !remote
}

// decideAsRoot gives a command that the remote API does not have.
func (h scopeHistory) decideAsRoot(i int) {
	nodes := []cluster.NodeID{statetest.ID(i)}
	if h.drawBool() {
		_, _ = h.Try(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: nodes})
	} else {
		_, _ = h.Try(state.KindAdmin, makeScoped("erin", state.Scope{Tags: h.drawTags(), Nodes: nodes}))
	}
}

// TestRAPINeverWidensAScope: no command of the remote API, with the node's report that follows it,
// gives a person another machine. And only root's consent makes a marked name master capable.
func TestRAPINeverWidensAScope(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := scopeHistory{newIsolationLab(t), t}
		h.Isolate(2, "db")
		h.Isolate(3)
		for range 40 {
			before, i, remote := h.S, rapid.IntRange(2, 4).Draw(t, "node"), h.drawBool()
			unmarks := h.runCommand(i, remote)
			if !remote && h.drawBool() {
				h.decideAsRoot(i)
			}
			if h.S.Node(statetest.ID(i)) != nil {
				h.ReportIsolation(i)
			}
			h.checkStep(before, remote, unmarks)
		}
		h.reload()
	})
}

func (h scopeHistory) checkStep(before *state.State, remote, unmarks bool) {
	had := listScopedLogins(before)
	for login := range listScopedLogins(h.S) {
		if n := h.S.Node(login.node); remote && !had[login] || n.Flags.MasterCapable || !n.WasScoped {
			h.t.Fatalf("%s is root on %+v; over the remote API: %t", login.person, n, remote)
		}
	}
	for id, n := range h.S.Nodes {
		old := before.Node(id)
		if marked := old != nil && old.WasScoped || old == nil && before.IsMarked(n.Name); marked && !unmarks && (n.Flags.MasterCapable || !n.WasScoped) {
			h.t.Fatalf("the mark is lost: %+v", n)
		}
	}
}
