package vcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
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
		c.WantAgreement(agreement.Failure{Code: "EGANETIROLE", Severity: finding.Error, Node: n4.Short()})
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
		c.WantAgreement(agreement.Failure{Code: "EGANETIREMOVED", Severity: finding.Error, Node: n4.Short()})
	})
}

func TestStatusShowsEveryFindingOfGanetisReport(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(_ *testing.T, c *Cluster, _ age.Identity) {
		wantShown := func(f wire.GanetiFinding, level finding.Severity) {
			f.Text = "is at fault"
			c.must(c.callAsSync(http.MethodPut, "/2/ganeti/report", wire.GanetiReport{Findings: []wire.GanetiFinding{f}}, new(any)))

			want := agreement.Failure{Code: finding.Code(f.Code), Severity: level, Text: string(f.Node)}
			if f.Code == wire.GanetiDemotionIgnored {
				want.Code = "remaining-demotion-ignored"
			}
			c.WantAgreement(want)
		}

		c.adoptGaneti()
		c.Settle()
		for _, code := range wire.GanetiCodes {
			if code == wire.GanetiOlder {
				continue // the status takes it from the stored roles; see below
			}

			level := finding.Error
			if code == wire.GanetiUnchecked {
				level = finding.Warning
			}
			wantShown(wire.GanetiFinding{Code: code, Node: c.Node(2).Name}, level)
		}
		for _, code := range []wire.GanetiCode{wire.GanetiKeyAuthorized, wire.GanetiCertsStale, wire.GanetiSetupDeficient, wire.GanetiUnchecked} {
			wantShown(wire.GanetiFinding{Code: code, Warning: true}, finding.Warning)
		}

		// The node is offline only in Rolekey, first as a regular node of Ganeti, and then as a candidate.
		offline := wire.GanetiFinding{Code: wire.GanetiRoleDiffers, Warning: true, Node: c.Node(4).Name}
		c.Must(Offline(c.Node(4), true))
		wantShown(offline, finding.Warning)
		c.mustStoreRoles(11, c.Nodes)
		wantShown(offline, finding.Warning)

		older := wire.GanetiRoles{UUID: statetest.GanetiUUID, Serial: 10, Older: true}
		for _, n := range c.Nodes {
			older.Candidates = append(older.Candidates, n.Name)
		}
		c.must(c.callAsSync(http.MethodPut, "/2/ganeti/roles", older, new(wire.GanetiRolesStored)))
		c.WantAgreement(agreement.Failure{Code: finding.Code(wire.GanetiOlder), Severity: finding.Warning})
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
			got, want := c.readRemaining(), "Bring "+string(down.Name)+" back, or first set nodes offline that will not come back: "+
				"/usr/sbin/gnt-node modify --offline=yes --auto-promote NODE"
			if len(got) != 1 || got[0].Holder.Name != string(demoted.Name) || got[0].Severity != remaining.Open || !strings.Contains(got[0].Remedy, want) {
				return fmt.Errorf("got %+v, want open access of %s with the remedy %q", got, demoted.Name, want)
			}
			return nil
		})
		c.WantAgreement(agreement.Failure{Code: "remaining-demotion-ignored", Severity: finding.Error})

		down.Start()
		c.Heal()
		c.Settle()
		c.syncRole(demoted, false, state.JobSuccess)
		if got := c.readRemaining(); len(got.OmitReason(remaining.DemotionIgnored)) != len(got) {
			t.Errorf("after the demotion: got %+v, want no entry about it", got)
		}
	})
}
