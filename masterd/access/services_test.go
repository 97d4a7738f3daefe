package access

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// revokeClient gives node 4 a certificate for an hour, and revokes it.
func (w *world) revokeClient() {
	id := statetest.ID(4)
	w.Do(state.KindNodeChange, state.NodeChange{Node: id, AddTags: []string{"client"}})
	w.Do(state.KindGrantIssue, state.GrantIssue{Node: id, Number: w.S.Node(id).NextIssue(), Until: w.Now.Add(time.Hour), List: w.S.GrantsOf(id).Digest()})
	w.Do(state.KindNodeChange, state.NodeChange{Node: id, DelTags: []string{"client"}})
}

func (w *world) reportStale(stale ...string) {
	r := rpc.GrantsReport{Trust: w.S.Roster().Settings().Grants, Services: []rpc.ServiceReport{{Unit: "etcd.service", StaleCRL: stale}}}
	w.edit(2, func(n *Node) { n.Services = NewServices(w.S, statetest.ID(2), &r, nil, w.Now) })
}

// TestStaleServices: node 2 restarts etcd, and all nodes reload another unit.
func TestStaleServices(t *testing.T) {
	const stale, unknown = "has run since before", "has not confirmed"
	for name, c := range map[string]struct {
		run  func(*world)
		want string
	}{
		"nothing revoked":   {func(w *world) { w.reportStale("etcd") }, ""},
		"not asked":         {func(w *world) { w.revokeClient() }, unknown},
		"asked before":      {func(w *world) { w.reportStale(); w.revokeClient() }, unknown},
		"stale":             {func(w *world) { w.revokeClient(); w.reportStale("etcd") }, stale},
		"restarted":         {func(w *world) { w.revokeClient(); w.reportStale() }, ""},
		"a made-up grant":   {func(w *world) { w.revokeClient(); w.reportStale("other") }, ""},
		"another master":    {func(w *world) { w.revokeClient(); w.reportStale(); w.changeMaster() }, unknown},
		"expired":           {func(w *world) { w.revokeClient(); w.reportStale("etcd"); w.Now = w.Now.Add(time.Hour) }, ""},
		"dismissed":         {func(w *world) { w.revokeClient(); w.dismissAll(); w.reportStale("etcd") }, ""},
		"revoked once more": {func(w *world) { w.revokeClient(); w.dismissAll(); w.revokeClient(); w.reportStale("etcd") }, stale},
		"asked about other grants": {func(w *world) {
			w.revokeClient()
			w.reportStale()
			w.edit(2, func(n *Node) { n.Services.List = w.S.GrantsOf(statetest.ID(3)).Digest() })
		}, unknown},
	} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.Do(state.KindGrants, state.GrantsChange{
			Text: "text", Was: cluster.DigestOf(nil), New: []state.NewRoot{{Authority: "ca", Cert: []byte("cert"), Key: cluster.NewSecret([]byte("key"))}},
			Config: grants.Config{Authorities: []string{"ca"}, Grants: []grants.Grant{
				{Name: "client", To: []string{"tag:client"}, Certificate: &grants.Certificate{Authority: "ca", Use: []string{grants.UseClient}, Names: []string{grants.TemplateName}, Seconds: 3600}},
				{Name: "etcd", To: []string{grants.ToNode + string(statetest.Name(2))}, Trust: "ca", Restart: "etcd.service"},
				{Name: "web", To: []string{grants.ToAll}, Trust: "ca", Reload: "web.service"},
			}},
		})
		c.run(w)
		got := w.list().SelectHolder(remaining.Holder{Kind: remaining.Authority, Name: "ca"})
		switch {
		case c.want == "" && len(got) == 0:
		case c.want == "" || len(got) != 1 || got[0].Node != statetest.Name(2) || got[0].Until == nil || !strings.Contains(got[0].Detail, c.want):
			t.Errorf("%s: %v, want %q", name, got, c.want)
		case !ListQuestions(w.observe())[statetest.ID(2)].Services:
			t.Errorf("%s: the master does not ask the node", name)
		}
	}
}
