package access

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// applyServices applies a grants file in which node 2 restarts etcd, node 3 has a web server whose
// certificate has the given names, and nodes with the tag "client" have a certificate.
func (w *world) applyServices(names ...string) {
	certificate := func(names ...string) *grants.Certificate {
		return &grants.Certificate{Authority: "ca", Use: []string{grants.UseServer}, Names: names, Seconds: 3600}
	}
	w.applyConfig(grants.Config{Authorities: []string{"ca"}, Grants: []grants.Grant{
		{Name: "client", To: []string{"tag:client"}, Certificate: certificate("client.example")},
		{Name: "etcd", To: []string{grants.ToNode + string(statetest.Name(2))}, Trust: "ca", Restart: "etcd.service"},
		{Name: "web", To: []string{"tag:web"}, Certificate: certificate(names...), Reload: "web.service"},
	}})
}

func (w *world) applyConfig(c grants.Config) {
	w.Do(state.KindGrants, state.GrantsChange{
		Text:   fmt.Sprint(w.Index),
		Was:    cluster.DigestOf([]byte(w.S.GrantsText())),
		New:    []state.NewRoot{{Authority: "ca", Cert: []byte("cert"), Key: cluster.NewSecret([]byte("key"))}},
		Config: c,
	})
}

// renewWeb gives node 3 a new certificate. The node reports whether its unit has started with it, and the
// master revokes what it can.
func (w *world) renewWeb(hasStarted bool) {
	id := statetest.ID(3)
	number := w.S.Node(id).NextIssue()
	w.Do(state.KindGrantIssue, state.GrantIssue{Node: id, Number: number, Until: w.Now.Add(time.Hour), List: w.S.GrantsOf(id).Digest()})

	r := rpc.GrantsReport{
		Trust:    w.S.Roster().Settings().Grants,
		List:     w.S.GrantsOf(id).Digest(),
		Grants:   []rpc.GrantReport{{Name: "web", Serial: grants.SerialOf(id, 1, number, "web").String()}},
		Services: []rpc.ServiceReport{{Unit: "web.service", State: rpc.ServiceActive}},
	}
	if hasStarted {
		r.Services[0].Confirmed = map[string][]grants.Part{"web": {grants.PartCertificate}}
	}
	w.edit(3, func(n *Node) { n.Services = NewServices(w.S, id, &r, nil, w.Now) })

	if revoke, ok := PlanNarrowedRevocation(w.observe()); ok {
		w.Do(state.KindNarrowedRevoke, revoke)
		w.reportStale("etcd")
	}
}

func (w *world) renameWeb() {
	name := cluster.Name(fmt.Sprintf("web%d.lab.test", w.Index))
	w.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(3), Name: &name})
}

func TestEntriesOfNarrowedCertificates(t *testing.T) {
	narrow := func(w *world) { w.applyServices(grants.TemplateName) }
	rename := func(w *world) { w.renameWeb(); w.renewWeb(true) }
	const (
		listed, noticed         = "narrowed-certificate listed", "narrowed-certificate notice"
		expires, expiresNoticed = "can-only-expire listed", "can-only-expire notice"
		stale, staleNoticed     = "stale-crl listed", "stale-crl notice"
	)

	for name, c := range map[string]struct {
		run  func(*world)
		want []string
	}{
		"renewed":              {func(w *world) { w.renewWeb(true) }, nil},
		"narrowed":             {narrow, []string{listed}},
		"only reloaded":        {func(w *world) { narrow(w); w.renewWeb(false) }, []string{listed}},
		"confirmed":            {func(w *world) { narrow(w); w.renewWeb(true) }, []string{expires, stale}},
		"expired":              {func(w *world) { narrow(w); w.Now = w.Now.Add(2 * time.Hour) }, nil},
		"dismissed":            {func(w *world) { narrow(w); w.dismissAll() }, nil},
		"renamed":              {(*world).renameWeb, []string{noticed}},
		"narrowed and renamed": {func(w *world) { narrow(w); w.renameWeb() }, []string{listed}},
		"rename confirmed":     {rename, []string{expiresNoticed, staleNoticed}},
		"renamed twice":        {func(w *world) { rename(w); rename(w) }, []string{expiresNoticed, expiresNoticed, staleNoticed}},
		"revocation loaded":    {func(w *world) { w.revokeClient(); w.reportStale(); rename(w) }, []string{expires, expiresNoticed, staleNoticed}},
		"revocation not loaded": {
			func(w *world) { w.revokeClient(); w.reportStale("etcd"); rename(w) },
			[]string{expires, expiresNoticed, stale},
		},
		"revocation dismissed": {func(w *world) { w.revokeClient(); w.dismissAll(); rename(w) }, []string{expiresNoticed}},
		"revocation later":     {func(w *world) { rename(w); w.revokeClient() }, []string{expires, expiresNoticed, stale}},
		"dormant CA":           {func(w *world) { narrow(w); w.revokeClient(); w.applyConfig(grants.Config{}) }, nil},
	} {
		w := newWorld(t, state.LevelNarrowed)
		w.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), AddTags: []string{"web"}})
		w.applyServices(grants.TemplateName, "www.example")
		w.renewWeb(true)
		c.run(w)

		var got []string
		for _, e := range w.list() {
			if e.IsNotice {
				got = append(got, string(e.Reason)+" notice")
			} else if e.Credential == remaining.Certificate {
				got = append(got, string(e.Reason)+" "+string(e.Severity))
			}
		}
		if slices.Sort(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
