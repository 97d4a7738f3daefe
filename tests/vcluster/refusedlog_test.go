package vcluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/testing/suite"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
)

// TestRefusedLogIsNoDeadDaemon reverts the only voter to a snapshot with the same map, so that it does not
// recognise its disk as a copy. With two reboots since the snapshot, the other candidate has a later term.
func TestRefusedLogIsNoDeadDaemon(t *testing.T) {
	suite.Require(t, suite.Slow)
	for reboots := range 3 {
		t.Run(fmt.Sprint(reboots, " reboots"), func(t *testing.T) {
			Run(t, 2, Options{}, func(t *testing.T, c *Cluster) {
				s := &trial{Cluster: c}
				master, other := c.Node(1), c.Node(2)
				c.Settle()
				snapshot := master.Backup("snapshot")
				for range reboots {
					master.Restart()
					c.Settle()
				}
				c.Do(Change{ID: opcode.ClusterVerify})
				c.Settle()

				master.PowerOff()
				master.PutBack(snapshot)
				c.Heal()
				master.Start()
				c.Master()
				c.Do(Change{ID: opcode.ClusterVerify})
				c.Await(Limit, func() error { return checkRefusedLog(s.readFindings(), other) })

				var repair int64
				c.must(c.callMaster("POST", "/2/verify", wire.Verify{Repair: true}, &repair))
				c.must(checkRefusedLog(c.Job(repair).Findings, other))

				// The candidate accepts heartbeats again whenever a pause ends.
				for range 60 {
					c.Pass(time.Second)
					c.must(checkRefusedLog(s.readFindings(), other))
				}

				c.Must(Candidate(other, false))
				c.Must(Candidate(other, true))
				c.Settle()
				if found := s.readFindings().SelectCode("refuses-log", "masterd-down", "cannot-store"); len(found) > 0 {
					t.Errorf("after the remedy: got %v, want no finding", found)
				}
			})
		})
	}
}

// checkRefusedLog returns an error unless the findings name the refusal, and no other fault of masterd.
func checkRefusedLog(all finding.List, n *Node) error {
	found := all.SelectCode("refuses-log", "masterd-down", "cannot-store")
	if len(found) != 1 || found[0].Code != "refuses-log" || found[0].Severity != finding.Error {
		return fmt.Errorf("got %v, want the error refuses-log", all)
	}

	for _, command := range []string{"gnt-node demote", "gnt-node promote"} {
		if got := listAdvised(found, command); !slices.Equal(got, []string{string(n.Name)}) {
			return fmt.Errorf("%s is advised for %q, want %s", command, got, n.Name)
		}
	}
	return nil
}
