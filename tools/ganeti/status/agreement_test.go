package status

import (
	"net/http"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/vcluster"
	"rolekey/tools/client"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/rolesync"
)

//testsum:norace thousands of goroutines in virtual time can crash the detector

// ganetiRoles are the roles that Ganeti can give the second of two nodes. Rolekey remembers that Ganeti
// had a node, so the first and the last differ.
var ganetiRoles = []struct {
	name  string
	apply func(*ganeti.Config)
}{
	{"never added", func(c *ganeti.Config) { c.Nodes = c.Nodes[:1] }},
	{"regular", func(*ganeti.Config) {}},
	{"drained", func(c *ganeti.Config) { c.Nodes[1].Drained = true }},
	{"offline", func(c *ganeti.Config) { c.Nodes[1].Offline = true }},
	{"candidate", func(c *ganeti.Config) { c.Nodes[1].Candidate = true }},
	{"master", func(c *ganeti.Config) { c.Nodes[1].Candidate, c.Master = true, c.Nodes[1].Name }},
	{"removed", func(c *ganeti.Config) { c.Nodes = c.Nodes[:1] }},
}

// The master judges roles by its own record, too. For each pair of roles in both clusters, it must come
// to the same level as the comparison whose report it has stored.
func TestMasterRatesRolesAsTheComparisonDoes(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, change := range map[string]func(*vcluster.Cluster){
		"regular":   func(*vcluster.Cluster) {},
		"candidate": func(c *vcluster.Cluster) { c.Must(vcluster.Candidate(c.Node(2), true)) },
		"offline":   func(c *vcluster.Cluster) { c.Must(vcluster.Offline(c.Node(2), true)) },
		"removed":   func(c *vcluster.Cluster) { c.Must(vcluster.Remove(c.Node(2))) },
		"held": func(c *vcluster.Cluster) {
			c.Must(vcluster.Candidate(c.Node(2), true))
			c.Must(vcluster.Candidate(c.Node(2), false))
		},
	} {
		t.Run(name, func(t *testing.T) {
			id, err := vcluster.NewIdentity()
			mustSucceed(t, err)

			vcluster.Run(t, 2, vcluster.Options{Pool: 1, Recovery: id.Recipient().String()}, func(t *testing.T, c *vcluster.Cluster) {
				change(c)
				c.Settle()
				compareLevels(t, c)
			})
		})
	}
}

// compareLevels adopts a Ganeti, and goes through ganetiRoles.
func compareLevels(t *testing.T, c *vcluster.Cluster) {
	ctx, uuid := t.Context(), newWorld().Config.UUID
	master := &rolesync.Conn{Client: client.NewTunneled(c.Node(1).Paths(), client.DialFunc(c.Node(1).DialMasterd), nil)}
	defer master.Close()
	mustSucceed(t, master.Call(ctx, http.MethodPut, "/2/ganeti", wire.GanetiAdoption{Mode: cluster.GanetiFull, UUID: uuid}, nil))

	for i, role := range ganetiRoles {
		cfg := ganeti.Config{UUID: uuid, Serial: int64(i + 1), Master: c.Node(1).Name}
		cfg.Nodes = []ganeti.Node{{Name: c.Node(1).Name, Candidate: true}, {Name: c.Node(2).Name}}
		role.apply(&cfg)
		_, err := master.StoreRoles(ctx, rolesync.ListRoles(cfg))
		mustSucceed(t, err)

		view, err := master.Observe(ctx)
		mustSucceed(t, err)
		found := Compare(Snapshot{Config: cfg, View: view}).SelectCode(finding.Code(wire.GanetiRoleDiffers), finding.Code(wire.GanetiNodeRemoved))
		mustSucceed(t, master.StoreReport(ctx, Report{Findings: found}.ListRecords()))

		var status wire.Status
		mustSucceed(t, master.Get(ctx, "/2/status", &status))
		shown := slices.DeleteFunc(status.Findings, func(f finding.Finding) bool { return f.Code == "offline" }) // also a warning without Ganeti
		if shown.FindWorst() != found.FindWorst() {
			t.Errorf("%s in Ganeti: got %+v, want the level of %+v", role.name, shown, found)
		}
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
