package access

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func allowFrom(network string) func(*state.Admin) {
	return func(a *state.Admin) { a.From = []netip.Prefix{netip.MustParsePrefix(network)} }
}

// holdKeysOf gives a person the keys that were made for these names.
func holdKeysOf(names ...string) func(*state.Admin) {
	return func(a *state.Admin) {
		a.SSH, a.Recipient = nil, ""
		for _, name := range names {
			a.SSH = append(a.SSH, makeKey(name))
		}
		slices.SortFunc(a.SSH, func(x, y cluster.SSHKey) int { return slices.Compare(x.Blob, y.Blob) })
	}
}

// TestG4NarrowedPlacesAndConnections: node 4 enforces the limit, and has a connection from 192.0.2.1.
func TestG4NarrowedPlacesAndConnections(t *testing.T) {
	const unidentified = "dana connection node4 unidentified open"
	dana, alice := makeFingerprint("dana"), makeFingerprint("alice")
	for name, c := range map[string]struct {
		was, is    string
		connection rpc.SSHConnection
		want       string
	}{
		"unidentified":    {"", "10.0.0.0/8", rpc.SSHConnection{}, unidentified},
		"perhaps dana's":  {"", "10.0.0.0/8", rpc.SSHConnection{Possible: []string{alice, dana}}, unidentified},
		"dana's":          {"", "10.0.0.0/8", rpc.SSHConnection{Key: dana}, "dana connection node4 not-enforced open"},
		"alice's":         {"", "10.0.0.0/8", rpc.SSHConnection{Key: alice}, ""},
		"by password":     {"", "10.0.0.0/8", rpc.SSHConnection{Method: "password"}, ""},
		"a lost place":    {"192.0.0.0/16", "192.0.3.0/24", rpc.SSHConnection{}, unidentified},
		"a kept place":    {"", "192.0.2.0/24", rpc.SSHConnection{}, ""},
		"never her place": {"10.0.0.0/8", "10.1.0.0/16", rpc.SSHConnection{}, ""},
	} {
		for _, level := range []int{cluster.MinFeatureLevel, cluster.FeatureLevel} {
			w := newWorld(t, level)
			if c.was == "" {
				w.give("dana")
			} else {
				w.give("dana", allowFrom(c.was))
			}
			w.hear(1, 2, 3, 4)
			w.give("dana", allowFrom(c.is))
			for _, when := range []string{"at once", "after a change of master"} {
				w.hear(1, 2, 3)
				w.report(4, reportConnections(c.connection))
				if got := summarize(w.list()); got != c.want {
					t.Errorf("%s, level %d, %s: got %q, want %q", name, level, when, got, c.want)
				}
				w.confirm()
				w.changeMaster()
				if got := w.list(); (len(got) > 0) != (c.want != "") {
					t.Errorf("%s, level %d: before any report the next master lists %q", name, level, summarize(got))
				}
			}
			if w.hear(1, 2, 3, 4); len(w.list()) > 0 {
				t.Errorf("%s, level %d: without the connection: %s", name, level, summarize(w.list()))
			}
		}
	}
}

// TestG4NarrowedPlacesNeedAReport: an acknowledgement says nothing about connections.
func TestG4NarrowedPlacesNeedAReport(t *testing.T) {
	const unknown = "bob ssh-key node4 unknown open"
	w := newWorld(t, cluster.MinFeatureLevel)
	w.limitBob("10.0.0.0/8")
	w.hear(1, 2, 3)
	w.edit(4, func(n *Node) { n.Ack.Version = w.S.Head().Version })
	w.confirm()
	if got := summarize(w.list()); got != unknown || !ListQuestions(w.observe())[statetest.ID(4)].Report {
		t.Errorf("without a report: %q", got)
	}
	w.report(4, rpc.AccessReport{Logins: rpc.LoginsReport{Problems: []string{"cannot list"}}})
	if got := summarize(w.list()); got != unknown {
		t.Errorf("with an incomplete report: %q", got)
	}
	w.hear(4)
	if w.report(4, reportConnections(rpc.SSHConnection{PID: 9})); len(w.list()) > 0 {
		t.Errorf("a connection that began under the limit: %s", summarize(w.list()))
	}
}

// TestG4LimitsFollowTheKey: node 4 is silent while bob's key changes its holder.
func TestG4LimitsFollowTheKey(t *testing.T) {
	office := allowFrom("10.0.0.0/8")
	open := func(name string) string { return name + " ssh-key node4 unreachable open ends" }
	for name, c := range map[string]struct {
		change func(*world)
		want   string
	}{
		"returns under another name": {func(w *world) { w.take("bob"); w.give("ext", holdKeysOf("bob"), office) }, open("ext")},
		"returns without a limit":    {func(w *world) { w.take("bob"); w.give("ext", holdKeysOf("bob")) }, ""},
		"returns with an end": {func(w *world) {
			w.take("bob")
			w.give("ext", holdKeysOf("bob"), func(a *state.Admin) { a.Until = w.Now.Add(2 * day).Truncate(day) })
		}, open("ext")},
		"returns to a listed person": {func(w *world) {
			w.give("ext", office)
			w.take("bob")
			w.give("ext", holdKeysOf("ext", "bob"), office)
		}, open("ext")},
		"returns to its limited holder": {func(w *world) {
			w.give("bob", holdKeysOf("new"))
			w.give("bob", holdKeysOf("new"), office)
			w.give("bob", holdKeysOf("bob"), office)
		}, open("bob")},
		"returns after a confirmed removal": {func(w *world) {
			w.take("bob")
			w.hear(1, 2, 3, 4)
			w.confirm()
			w.changeMaster()
			w.give("ext", holdKeysOf("bob"), office)
		}, ""},
		"moves to a limited person": {func(w *world) { w.give("ext", office); w.moveBobsKey("ext", office) }, open("ext")},
		"moves with its limit": {func(w *world) {
			w.give("ext", office)
			w.give("bob", office)
			w.moveBobsKey("ext", office)
		}, open("ext")},
		"moves out of its limit": {func(w *world) { w.give("ext"); w.give("bob", office); w.moveBobsKey("ext") }, ""},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.silence(4)
		c.change(w)
		w.hear(1, 2, 3)
		w.confirm()
		w.changeMaster()
		w.hear(1, 2, 3)
		list := slices.DeleteFunc(w.list(), func(e remaining.Entry) bool { return !slices.Contains(e.Keys, makeFingerprint("bob")) })
		if got := summarize(list); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if w.hear(4); len(w.list()) > 0 {
			t.Errorf("%s: after the node's answer: %s", name, summarize(w.list()))
		}
	}
}

// moveBobsKey removes bob, and gives his key to a listed person in the same map.
func (w *world) moveBobsKey(name string, edits ...func(*state.Admin)) {
	a := state.Admin{Name: name}
	for _, edit := range append(edits, holdKeysOf(name, "bob")) {
		edit(&a)
	}
	w.Do(state.KindAdmins, state.AdminsChange{Set: []state.Admin{a}, Remove: []string{"bob"}, Was: w.S.AdminsVersion()})
}

// TestG4OptionsFollowTheKey: node 4 has missed the map that demands a touch, and the removal.
func TestG4OptionsFollowTheKey(t *testing.T) {
	const keyType = ssh.KeyAlgoSKED25519
	key := cluster.SSHKey{Type: keyType, Blob: ssh.Marshal(struct{ Type, Key, Application string }{keyType, strings.Repeat("k", 32), "ssh:"})}
	hold := func(o cluster.KeyOptions) func(*state.Admin) {
		return func(a *state.Admin) { a.SSH, a.Options = []cluster.SSHKey{key}, a.Options.With(key, o) }
	}
	w := newWorld(t, cluster.MinFeatureLevel)
	w.give("carol", hold(cluster.KeyOptions{NoTouchRequired: true}))
	w.hear(1, 2, 3, 4)
	w.silence(4)
	w.give("carol", hold(cluster.KeyOptions{}))
	w.take("carol")
	w.give("ext", hold(cluster.KeyOptions{}))
	w.hear(1, 2, 3)
	if list := w.list(); summarize(list) != "ext ssh-key node4 unreachable open ends" || !strings.Contains(list[0].Detail, "touch") {
		t.Errorf("%+v", list)
	}
}

// TestLimitsFollowTheNameAtLevel7: replicas of 0.3.0 must get the same record from the same log.
func TestLimitsFollowTheNameAtLevel7(t *testing.T) {
	w := newWorld(t, state.LevelVerbatim)
	w.take("bob")
	w.give("ext", holdKeysOf("bob"), allowFrom("10.0.0.0/8"))
	w.give("alice", allowFrom("10.0.0.0/8"))
	if r := w.S.Revocations.Narrowed; len(r) != 1 || r[0].Name != "alice" || r[0].Keys != nil {
		t.Errorf("%+v", r)
	}
	w.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelKeyLimits})
	w.give("carol")
	if w.hear(1, 2, 3); summarize(w.list()) != "alice ssh-key node4 unreachable open ends" {
		t.Errorf("at the next level: %+v", w.list())
	}
}
