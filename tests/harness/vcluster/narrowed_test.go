package vcluster

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"rolekey/internal/grants"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/suite"
)

// TestRenameCausesOnlyNotices: the certificate with the old name is revoked after the unit's restart. No
// service is cut off.
func TestRenameCausesOnlyNotices(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m, n := newMesh(c, meshRestarted, systemtest.Unit{}), c.Node(3)
		old, err := certificates(n.given("web", grants.CertFile))
		c.must(err)

		c.Must(Change{ID: opcode.NodeRename, Node: n.ID.String(), NewName: "web.vc.test"})
		m.watch(5*time.Minute, func() error {
			if c.Node(1).accepts(old[0]) == nil {
				return fmt.Errorf("the certificate for %s is accepted", old[0].DNSNames)
			}
			return nil
		})
		c.Pass(time.Minute)

		got := c.readRemaining()
		hasReason := func(r remaining.Reason) bool {
			return slices.ContainsFunc(got, func(e remaining.Entry) bool { return e.Reason == r })
		}
		if !hasReason(remaining.OnlyExpires) || !hasReason(remaining.StaleCRL) || len(got.OmitNotices()) > 0 {
			t.Errorf("got %v, want notices of the revocation and of the services that have not loaded it", got)
		}
	})
}

// TestTimeRunsForDormantAuthority: the master stores the running time although no CA is in use.
func TestTimeRunsForDormantAuthority(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{}, func(t *testing.T, c *Cluster) {
		for _, text := range []string{"[authority.vpn]\n", "# none\n"} {
			c.must(c.callMaster(http.MethodPut, "/2/grants", wire.GrantsPut{Text: text}, new(wire.GrantsPlan)))
		}
		c.Pass(time.Hour)

		s, err := c.State()
		c.must(err)
		if left := s.Grants.FindDormant("vpn").Keep - s.Running.Total; left > state.DormantTime-45*time.Minute {
			t.Errorf("after an hour, the CA has %s left", left)
		}
	})
}
