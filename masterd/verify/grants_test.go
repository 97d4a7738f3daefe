package verify

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// granted is a field whose nodes get grants: db for nodes with the tag db, which is node 4,
// and token and hosts for all.
type granted struct {
	*field
	spoil  func(r *rpc.GrantsReport) // what node 4 says
	silent error                     // node 4 does not say
}

func newGranted(t *testing.T) *granted {
	t.Helper()
	f := &granted{field: newField(t)}
	f.lab.Do(state.KindGrants, state.GrantsChange{
		Text: "text", Was: cluster.DigestOf(nil),
		Config: grants.Config{Authorities: []string{"services"}, Grants: []grants.Grant{
			{Name: "db", To: []string{"tag:db"}, Group: "postgres", Reload: "postgresql.service", Certificate: &grants.Certificate{Authority: "services", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 30 * 86400}},
			{Name: "hosts", To: []string{grants.ToAll}, File: "hosts"},
			{Name: "token", To: []string{grants.ToAll}, Secret: "token"},
		}},
		New: []state.NewRoot{{Authority: "services", Cert: []byte("cert"), Key: cluster.NewSecret([]byte("key"))}},
	})
	f.lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), AddTags: []string{"db"}})
	f.put(state.ValueSecret, "token", "s3cret")
	f.put(state.ValueFile, "hosts", "node1")
	f.publish()
	return f
}

func (f *granted) put(kind, name, text string) {
	content := cluster.Secret{}
	if text != "" {
		content = cluster.NewSecret(append(make([]byte, grants.SaltSize), text...))
	}
	f.lab.Do(state.KindGrantValue, state.GrantValueChange{Kind: kind, Name: name, Content: content})
}

// AwaitGrants implements GrantAsker. All nodes have what they should.
func (f *granted) AwaitGrants(_ context.Context, node cluster.NodeID, q rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	r := rpc.GrantsReport{Trust: q.Trust, List: q.List}
	for _, i := range f.lab.S.GrantsOf(node).Items {
		g := rpc.GrantReport{Name: i.Name}
		if i.Certificate != nil {
			g.Ends, g.Renews = f.lab.Now.Add(30*24*time.Hour), f.lab.Now.Add(20*24*time.Hour)
		}
		r.Grants = append(r.Grants, g)
	}
	if node != statetest.ID(4) {
		return r, nil
	}
	if f.spoil != nil {
		f.spoil(&r)
	}
	return r, f.silent
}

// check verifies and wants one finding, or none.
func (f *granted) check(what, text, remedy string, repair Repair) {
	f.t.Helper()
	report, err := Run(f.t.Context(), f, f.view, json.RawMessage(f.opts), func() time.Time { return f.lab.Now }, func(string) {})
	if err != nil {
		f.t.Fatal(err)
	}
	if text == "" {
		if len(report.Findings) > 0 {
			f.t.Errorf("%s: %+v", what, report.Findings[0])
		}
		return
	}
	if len(report.Findings) != 1 {
		f.t.Errorf("%s: %d findings", what, len(report.Findings))
		for _, g := range report.Findings {
			f.t.Logf("%+v", g)
		}
		return
	}
	g := report.Findings[0]
	if line := g.Row.FormatLine(true); !strings.Contains(line, text) {
		f.t.Errorf("%s: %q, want %q", what, line, text)
	}
	if !strings.Contains(g.Row.Remedy, remedy) || g.Repair != repair {
		f.t.Errorf("%s: repair %q, remedy %q", what, g.Repair, g.Row.Remedy)
	}
}

// TestGrantsOnNodes: each fault in what a node's services have is one finding, about that node.
func TestGrantsOnNodes(t *testing.T) {
	const err, warning = "ERROR:ENODEGRANT:node:node4.lab.test:", "WARNING:ENODEGRANT:node:node4.lab.test:"
	f := newGranted(t)
	f.check("nothing", "", "", RepairNone)
	db := func(change func(g *rpc.GrantReport)) func(*rpc.GrantsReport) {
		return func(r *rpc.GrantsReport) { change(&r.Grants[0]) }
	}
	ends := func(renews, ends time.Duration) func(*rpc.GrantsReport) {
		return db(func(g *rpc.GrantReport) { g.Renews, g.Ends = f.lab.Now.Add(renews), f.lab.Now.Add(ends) })
	}
	const day = 24 * time.Hour
	for what, c := range map[string]struct {
		spoil        func(*rpc.GrantsReport)
		text, remedy string
		repair       Repair
	}{
		"a missing file": {db(func(g *rpc.GrantReport) { g.Missing, g.Problem = true, "key.pem is missing" }), err + "grant db: its files are missing: key.pem is missing", "verify --repair", RepairNode},
		"unsaid":         {func(r *rpc.GrantsReport) { r.Grants = r.Grants[1:] }, err + "grant db: its files are missing", "verify --repair", RepairNode},
		"outdated":       {db(func(g *rpc.GrantReport) { g.Outdated = true }), err + "grant db: its files are outdated", "verify --repair", RepairNode},
		"a mode": {
			db(func(g *rpc.GrantReport) { g.Problem, g.Cause = "cert.pem has mode 0666", rpc.GrantCauseFiles }),
			err + "grant db: its files are not as they should be: cert.pem has mode 0666", "verify --repair", RepairNode,
		},
		"no group": {
			db(func(g *rpc.GrantReport) {
				g.Missing, g.Problem, g.Cause = true, "unknown group postgres", rpc.GrantCauseGroup
			}),
			err + "grant db: cannot be given to group postgres: unknown group postgres", "on node4.lab.test: groupadd --system postgres", RepairNone,
		},
		"just due":  {ends(-time.Minute, 10*day), "", "", RepairNone},
		"late":      {ends(-time.Hour, 10*day), warning + "grant db: its certificate should have been renewed", "on node4.lab.test: journalctl --unit=rolekey-noded", RepairNode},
		"very late": {ends(-8*day, 2*day), err + "grant db: its certificate should have been renewed", "on node4.lab.test: journalctl --unit=rolekey-noded", RepairNode},
		"expired":   {ends(-11*day, -day), err + "grant db: its certificate expired", "on node4.lab.test: journalctl --unit=rolekey-noded", RepairNode},
		"old list":  {func(r *rpc.GrantsReport) { r.List = cluster.Digest{1} }, err + "its services follow an older list", "verify --repair", RepairNode},
		"old CRL":   {func(r *rpc.GrantsReport) { r.Trust = cluster.Digest{1} }, err + "its services do not have the newest certificates of the authorities, and the newest lists of revoked", "verify --repair", RepairNode},
		"a stray":   {func(r *rpc.GrantsReport) { r.Grants = append(r.Grants, rpc.GrantReport{Name: "gone"}) }, err + "still has files of grant gone", "verify --repair", RepairNode},
		"a reload": {func(r *rpc.GrantsReport) {
			r.Units = []rpc.UnitReport{{Unit: "postgresql.service", Since: f.lab.Now, Problem: "exit 1"}}
		}, err + "unit postgresql.service is not reloaded since 2026-11-22", "systemctl status postgresql.service", RepairNode},
		"no systemd": {func(r *rpc.GrantsReport) {
			r.Units = []rpc.UnitReport{{Unit: "postgresql.service", Manual: true}}
		}, "", "", RepairNone},
		"a lying node": {db(func(g *rpc.GrantReport) {
			g.Problem = "\n  - ERROR:ENODEKEY:node:node1.lab.test:\x1b[2J" + strings.Repeat("x", 5000)
		}), err + "grant db: its files are not as they should be: - ERROR:ENODEKEY:node:node1.lab.test:?[2Jxxx", "verify --repair", RepairNode},
	} {
		f.spoil = c.spoil
		f.check(what, c.text, c.remedy, c.repair)
	}
	f.spoil = func(r *rpc.GrantsReport) {
		r.Trust, r.Grants[0].Missing, r.Grants[0].Cause = cluster.Digest{1}, true, rpc.GrantCauseGroup
	}
	if report, err := Run(t.Context(), f, f.view, json.RawMessage(f.opts), func() time.Time { return f.lab.Now }, func(string) {}); err != nil || len(report.Findings) != 2 || !strings.Contains(report.Findings[0].Row.Text, "cannot be given to group") {
		t.Errorf("what prevents the newest lists is not told first: %v, %+v", err, report)
	}
	f.spoil, f.silent = nil, errors.New("connection refused")
	f.check("silent", "ERROR:ENODERPC:node:node4.lab.test:while asking what its services have: connection refused", "rolekey-noded", RepairNone)
}

// TestGrantsOfTheCluster: faults in what the cluster has are not told of every node.
func TestGrantsOfTheCluster(t *testing.T) {
	f := newGranted(t)
	f.put(state.ValueSecret, "token", "")
	f.publish()
	f.check("a secret", "ERROR:ECLUSTERGRANT:cluster:None:secret token has no value, so these grants give nothing: token", "gnt-cluster secret set token <FILE", RepairNone)

	f = newGranted(t)
	f.lab.S.Grants.Held = cluster.Digest{1}
	f.check("held", "ERROR:ECLUSTERGRANT:cluster:None:since ", "--new-service-authorities --now", RepairNone)

	f = newGranted(t)
	f.lab.S.Grants = &state.Grants{Held: cluster.Digest{1}}
	f.check("held without authorities", "ERROR:ECLUSTERGRANT:cluster:None:the cluster was recovered from a state without authorities", "gnt-cluster grants apply FILE", RepairNone)
}

// TestG5UnconfirmedGrants: verify names what nodes do not get before root confirms it.
func TestG5UnconfirmedGrants(t *testing.T) {
	f := newGranted(t)
	job := f.lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(`{"OP_ID":"X","rapi":true}`)}, Summary: []string{"X"}}).JobID
	f.lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), AddTags: []string{"db"}, Job: &state.JobUpdate{ID: job}})
	f.publish()
	f.check("a tag", "WARNING:ENODEGRANT:node:node3.lab.test:it was changed over the remote API or by a recovery, so it does not get these grants until root confirms them: db", "gnt-cluster grants confirm node3.lab.test", RepairNone)
	f.lab.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(2), Name: new(cluster.Name("other.lab.test")), Job: &state.JobUpdate{ID: job}})
	f.lab.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{statetest.ID(3)}})
	f.publish()
	f.check("a name", "WARNING:ENODEGRANT:node:other.lab.test:its name or addresses were changed over the remote API", "gnt-cluster grants confirm other.lab.test", RepairNone)

	f = newGranted(t)
	f.node(4).HeldGrants = cluster.Digest{1}
	f.spoil = func(r *rpc.GrantsReport) { r.Grants = []rpc.GrantReport{{Name: "of-before"}} }
	f.check("held", "ERROR:ENODEGRANT:node:node4.lab.test:keeps what its services had before the recovery, and renews nothing, until root confirms what it gets: db, hosts, token", "gnt-cluster grants confirm node4.lab.test", RepairNone)
}

// TestHeldGrantsInStateWithoutGrants: the cluster's first grant is newer than the restored backup.
func TestHeldGrantsInStateWithoutGrants(t *testing.T) {
	f := &granted{field: newField(t)}
	f.node(4).HeldGrants = cluster.Digest{1}
	f.check("held", "ERROR:ENODEGRANT:node:node4.lab.test:keeps what its services had", "gnt-cluster grants confirm node4.lab.test", RepairNone)
}

// TestGrantForRenamedNode: node:NAME does not follow a rename, and verify says so.
func TestGrantForRenamedNode(t *testing.T) {
	f := newGranted(t)
	f.lab.Do(state.KindGrants, state.GrantsChange{
		Text: "by name", Was: cluster.DigestOf([]byte("text")),
		Config: grants.Config{Grants: []grants.Grant{{Name: "token", To: []string{"node:node4.lab.test"}, Secret: "token"}}},
	})
	f.publish()
	f.check("before", "", "", RepairNone)
	f.lab.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(4), Name: new(cluster.Name("db4.lab.test"))})
	f.publish()
	f.check("renamed", "WARNING:ECLUSTERGRANT:cluster:None:grant token is for node:node4.lab.test, and no node has that name", "gnt-cluster grants edit", RepairNone)
}
