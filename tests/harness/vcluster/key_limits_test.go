package vcluster

import (
	"testing"
	"time"

	"rolekey/masterd/roles"
	"rolekey/tests/harness/suite"
)

// TestG4KeyReturnsWithLimits: the offline node 5 has missed dana's removal, and her key returns under another name.
func TestG4KeyReturnsWithLimits(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		limit func(*roles.AdminRequest)
		want  string
	}{
		"from":  {func(r *roles.AdminRequest) { r.From = &[]string{"192.0.2.0/24"} }, "ext ssh-key node5 offline waiting"},
		"until": {func(r *roles.AdminRequest) { r.Until = new(time.Now().Add(24 * time.Hour).UTC()) }, "ext ssh-key node5 offline waiting"},
		"scope": {func(r *roles.AdminRequest) { r.On = &[]string{"node:node4"} }, "dana ssh-key node5 offline waiting"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 5, Options{Pool: 3}, func(_ *testing.T, lab *Cluster) {
				p, n := newDatabaseCrowd(lab), lab.Node(5)
				n.PowerOff()
				lab.Must(Offline(n, true))
				p.change(remove("dana"))
				again := p.add("dana")
				again.Name = "ext"
				c.limit(&again)
				lab.wantOpen(lab.Job(p.submit(again)), c.want)
				lab.changeMaster()
				lab.wantRemaining("after a change of master", c.want)
				lab.Heal()
				n.Start()
				lab.awaitNoneRemaining()
			})
		})
	}
}
