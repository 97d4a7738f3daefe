package statuspage

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestPageBesideGanetiNamesRolekeysPrograms: a bare gnt-node would change Ganeti's cluster.
func TestPageBesideGanetiNamesRolekeysPrograms(t *testing.T) {
	f := newField(t)
	f.edit(2, func(c *health.Contact) { c.Failed = true })
	f.build()

	beside, node := *f.State, *f.State.Nodes[statetest.ID(2)]
	beside.Ganeti = &state.Ganeti{Mode: cluster.GanetiFull}
	node.Ganeti.Role = cluster.GanetiCandidate
	beside.Nodes[node.UUID] = &node
	f.State = &beside

	news := NewFeed(func() (*Facts, error) { return f.assess(), nil }).News()
	for _, may := range []cluster.Permission{cluster.PermissionAdmin, cluster.PermissionRead} {
		data := string(news.For(may))
		for _, want := range []string{
			"/usr/sbin/gnt-cluster master-failover on another candidate",
			"/usr/sbin/gnt-node modify --offline=yes --auto-promote node2.lab.test",
			`"command":"rolekey node modify --offline=yes node2.lab.test"`,
		} {
			if !strings.Contains(data, want) {
				t.Errorf("%s: want %s in %s", may, want, data)
			}
		}
		if strings.Count(data, "gnt-") != strings.Count(data, "/usr/sbin/gnt-") {
			t.Errorf("%s: a bare name of Ganeti's programs in %s", may, data)
		}
	}
}
