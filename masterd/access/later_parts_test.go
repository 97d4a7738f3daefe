package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// reportSource returns a report of a source of keys with the given setting and certificate authorities.
func reportSource(setting string, authorities ...string) rpc.AccessReport {
	keys := rpc.RootKeysReply{OtherKeys: true, SourcesDigest: cluster.DigestOf([]byte(setting))}
	for _, name := range authorities {
		keys.Keys = append(keys.Keys, rpc.RootKey{Key: makeKey(name), Options: []string{"cert-authority"}})
	}
	return rpc.AccessReport{RootKeys: keys}
}

// describeSources returns the holders and the nodes of the other-source entries.
func (w *world) describeSources() string {
	var lines []string
	for _, e := range w.list() {
		if e.Reason == remaining.OtherSource {
			lines = append(lines, fmt.Sprint(e.Holder.Name, e.Nodes))
		}
	}
	return strings.ReplaceAll(strings.Join(lines, " "), ".lab.test", "")
}

// newSourceWorld returns a world in which bob is removed, and the nodes 3 and 4 have the same source of keys.
func newSourceWorld(t *testing.T) *world {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.take("bob")
	w.hear(1, 2)
	w.report(3, reportSource("a", "ca"))
	w.report(4, reportSource("a", "ca"))
	w.confirm()
	return w
}

func TestG4DismissalCoversOnlyShownSources(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*world)
		want string
	}{
		"no change":        {func(*world) {}, ""},
		"another master":   {(*world).changeMaster, ""},
		"a source is gone": {func(w *world) { w.hear(3) }, ""},
		"a node is gone":   {func(w *world) { w.removeLastNode() }, ""},
		"another source":   {func(w *world) { w.report(2, reportSource("b")) }, "bob[node2]"},
		"another node":     {func(w *world) { w.report(2, reportSource("a", "ca")) }, "bob[node2]"},
		"a new node":       {func(w *world) { w.Add(5); w.report(5, reportSource("a", "ca")) }, "bob[node5]"},
		"a new machine":    {func(w *world) { w.readd(4, 9); w.report(4, reportSource("a", "ca")) }, "bob[node4]"},
		"other settings":   {func(w *world) { w.report(4, reportSource("b", "ca")) }, "bob[node4]"},
		"a further CA":     {func(w *world) { w.report(4, reportSource("a", "ca", "next")) }, "bob[node4]"},
		"a later node is dismissed for somebody else": {func(w *world) {
			w.take("alice")
			w.report(2, reportSource("a", "ca"))
			w.dismissEntries(w.list().SelectHolder(remaining.Holder{Kind: remaining.Person, Name: "alice"}))
		}, "bob[node2]"},
	} {
		w := newSourceWorld(t)
		w.dismissEntries(w.list())
		c.then(w)
		if got := w.describeSources(); got != c.want {
			t.Errorf("%s: got the entries %q, want %q", name, got, c.want)
		}

		w.dismissEntries(w.list())
		if got := w.describeSources(); got != "" {
			t.Errorf("%s: got the entries %q after another dismissal, want none", name, got)
		}
	}
}

// A command that was printed earlier must not dismiss a source that has appeared since.
func TestG4EntryOfSourcesChangesItsID(t *testing.T) {
	w := newSourceWorld(t)
	shown := w.list()[0].ID
	if w.report(2, reportSource("a", "ca")); w.list()[0].ID == shown {
		t.Errorf("the entry keeps the ID %s with a further node", shown)
	}
}

func TestDismissedSourceStaysDismissedOnRemovedMachine(t *testing.T) {
	for name, remove := range map[string]func(*world){
		"removed":  func(w *world) { w.removeLastNode() },
		"replaced": func(w *world) { w.readd(4, 9) },
	} {
		for _, isDismissed := range []bool{true, false} {
			w := newSourceWorld(t)
			if isDismissed {
				w.dismissEntries(w.list())
			}

			remove(w)
			isOfBob := func(e remaining.Entry) bool { return e.Holder.Name == "bob" && e.Reason == remaining.RemovedMachine }
			if got := slices.ContainsFunc(w.list(), isOfBob); got == isDismissed {
				t.Errorf("%s, dismissed %t: bob is listed on the machine: %t", name, isDismissed, got)
			}
		}
	}
}

// The state has room for a few IDs for each node, and must not need one for each node and person.
func TestDismissalsOfSourcesStoreEachNodeOnce(t *testing.T) {
	w := newSourceWorld(t)
	w.dismissEntries(w.list())
	before := len(w.S.Revocations.Dismissed)

	w.take("alice")
	w.dismissEntries(w.list())
	if got := len(w.S.Revocations.Dismissed) - before; got != 2 || w.describeSources() != "" {
		t.Errorf("got %d further IDs and the entries %q, want the IDs of the entry and of its key, and no entry", got, w.describeSources())
	}
}

// Release 0.9.0 has not stored which sources an entry showed. Its ID of a source names sshd's settings.
func TestG4DismissalsOfSourcesByEarlierRelease(t *testing.T) {
	w := newSourceWorld(t)
	revoked := w.S.Revocations.Keys[0].Version
	entry := remaining.ShortenToID(fmt.Sprintf("person bob %s other-source ssh-key %s 0", cluster.NodeID{}, revoked))
	w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{entry}})
	if got, want := w.describeSources(), "bob[node3 node4]"; got != want {
		t.Errorf("got the entries %q after the dismissal of the entry, want %q", got, want)
	}

	source := "source-" + remaining.ShortenToID(cluster.DigestOf([]byte("a")).String())
	w.Do(state.KindRemainingDismiss, state.RemainingDismiss{IDs: []string{source}})
	if got := w.describeSources(); got != "" {
		t.Errorf("got the entries %q after the dismissal of the source, want none", got)
	}
}

func TestG4DismissalOfAccountCoversOnlyShownKeys(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.give("bob", func(a *state.Admin) { a.SSH = append(a.SSH, makeKey("laptop")) })
	w.take("bob")

	var found rpc.KeySearch
	for _, key := range []string{"bob", "laptop"} {
		found.Accounts = append(found.Accounts, rpc.AccountKey{Account: "deploy", Key: makeFingerprint(key), File: "/keys", Privilege: "group sudo"})
		w.scanWith(reportSearch(found))
		w.wantList(t, "with the key "+key, "bob ssh-key node4 other-account waiting")

		w.dismissEntries(w.list())
		w.wantList(t, "dismissed", "")
	}
}

func TestG4DismissalOfStaleListCoversOnlyShownServices(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	onNode2 := []string{grants.ToNode + string(statetest.Name(2))}
	client := &grants.Certificate{Authority: "ca", Use: []string{grants.UseClient}, Names: []string{grants.TemplateName}, Seconds: 3600}
	w.Do(state.KindGrants, state.GrantsChange{
		Text: "text",
		Was:  cluster.DigestOf(nil),
		New:  []state.NewRoot{{Authority: "ca", Cert: []byte("cert"), Key: cluster.NewSecret([]byte("key"))}},
		Config: grants.Config{Authorities: []string{"ca"}, Grants: []grants.Grant{
			{Name: "client", To: []string{"tag:client"}, Certificate: client},
			{Name: "etcd", To: onNode2, Trust: "ca", Restart: "etcd.service"},
			{Name: "web", To: onNode2, Trust: "ca", Restart: "web.service"},
		}},
	})
	w.revokeClient()

	listStale := func(stale ...string) remaining.List {
		r := rpc.GrantsReport{Trust: w.S.Roster().Settings().Grants}
		for _, name := range stale {
			r.Services = append(r.Services, rpc.ServiceReport{Unit: name + ".service", StaleCRL: []string{name}})
		}
		w.edit(2, func(n *Node) { n.Services = NewServices(w.S, statetest.ID(2), &r, nil, w.Now) })
		return w.list().SelectHolder(remaining.Holder{Kind: remaining.Authority, Name: "ca"})
	}

	w.dismissEntries(listStale("etcd"))
	got := listStale("etcd", "web")
	if len(got) != 1 || !strings.HasPrefix(got[0].Detail, "web.service") {
		t.Errorf("got %v, want an entry for web.service alone", got)
	}

	w.dismissEntries(got)
	if got := listStale("etcd", "web"); len(got) > 0 {
		t.Errorf("got %v after both dismissals, want no entry", got)
	}
}
