package vcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/testing/suite"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// wantGanetiStatus compares the severities and codes of the status's findings about Ganeti.
func (c *Cluster) wantGanetiStatus(when string, want ...string) {
	c.t.Helper()
	status, err := readJSON[wire.Status](c.Master(), "/2/status")
	c.must(err)

	var got []string
	for _, f := range status.Findings {
		if slices.Contains(wire.GanetiCodes, wire.GanetiCode(f.Code)) {
			got = append(got, fmt.Sprintf("%s %s", f.Severity, f.Code))
		}
	}
	if worst := status.Findings.FindWorst(); !slices.Equal(got, want) || (worst != finding.OK && status.Level != worst) {
		c.t.Errorf("%s: got %q at the level %s, want %q", when, got, status.Level, want)
	}
}

func TestStatusFollowsGaneti(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(_ *testing.T, c *Cluster, _ age.Identity) {
		n4 := c.Node(4)
		storeReport := func(found ...wire.GanetiFinding) {
			c.must(c.callAsSync(http.MethodPut, "/2/ganeti/report", wire.GanetiReport{Findings: found}, new(any)))
		}

		c.adoptGaneti()
		c.wantGanetiStatus("without a report", "unknown EGANETIUNKNOWN")
		storeReport()
		c.wantGanetiStatus("with a report")

		c.mustStoreRoles(11, c.Nodes)
		c.wantGanetiStatus("before sync", "busy EGANETIROLE")
		storeReport(wire.GanetiFinding{Code: wire.GanetiRoleDiffers, Node: n4.Name, Text: "is not promoted"})
		c.wantGanetiStatus("after a failed promotion", "error EGANETIROLE")
		c.Settle()
		c.syncRole(n4, true, state.JobSuccess)
		c.wantGanetiStatus("after the promotion")

		c.Must(Candidate(n4, false))
		c.wantGanetiStatus("with a hold", "ok EGANETIROLE")
		c.mustStoreRoles(12, c.Nodes[:3], n4)
		c.wantGanetiStatus("with a hold of a regular node", "ok EGANETIROLE")
		var job int64
		c.must(c.callMaster(http.MethodPost, "/2/nodes/"+string(n4.Name)+"/modify", wire.NodeModify{MasterCapable: new(true), Drained: new(false)}, &job))
		c.Job(job)
		c.wantGanetiStatus("after the advised end of the hold")

		c.mustStoreRoles(13, c.Nodes[:3])
		c.wantGanetiStatus("after a removal", "error EGANETIREMOVED")
	})
}

func TestUncopiedDemotionIsRemainingAccess(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{}, func(t *testing.T, c *Cluster, _ age.Identity) {
		c.adoptGaneti()
		c.Settle()
		master := c.Master()
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == master })
		down, demoted := others[0], others[1]

		down.PowerOff()
		c.mustStoreRoles(11, []*Node{master, down}, demoted)
		c.Await(Limit, func() error {
			got, want := c.readRemaining(), "Bring "+string(down.Name)+" back"
			if len(got) != 1 || got[0].Holder.Name != string(demoted.Name) || got[0].Severity != remaining.Open || !strings.Contains(got[0].Remedy, want) {
				return fmt.Errorf("got %+v, want open access of %s with the remedy %q", got, demoted.Name, want)
			}
			return nil
		})

		down.Start()
		c.Heal()
		c.Settle()
		c.syncRole(demoted, false, state.JobSuccess)
		if got := c.readRemaining(); len(got.OmitReason(remaining.DemotionIgnored)) != len(got) {
			t.Errorf("after the demotion: got %+v, want no entry about it", got)
		}
	})
}
