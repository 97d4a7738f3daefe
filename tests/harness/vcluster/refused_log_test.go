package vcluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// TestRefusedLogIsNoDeadDaemon reverts the only voter to a snapshot with the same map, so that it does not
// recognise its disk as a copy. With two reboots since the snapshot, the other candidate has a later term.
// With one reboot, a third node could take its place in the pool.
func TestRefusedLogIsNoDeadDaemon(t *testing.T) {
	suite.Require(t, suite.Slow)
	for reboots := range 3 {
		t.Run(fmt.Sprint(reboots, " reboots"), func(t *testing.T) {
			Run(t, 2+reboots%2, Options{Pool: 2}, func(t *testing.T, c *Cluster) {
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

				c.followRoleRemedies(s.readFindings().SelectCode("refuses-log")[0].Remedies, other)
				c.Settle()
				if found := s.readFindings().SelectCode("refuses-log", "masterd-down", "cannot-store"); len(found) > 0 {
					t.Errorf("after the remedy: got %v, want no finding", found)
				}
			})
		})
	}
}

// followRoleRemedies runs the advised commands. They must leave a pool of two as it was, with n in it.
func (c *Cluster) followRoleRemedies(remedies []finding.Remedy, n *Node) {
	c.t.Helper()
	for _, r := range remedies {
		switch r.Command {
		case "":
		case "gnt-node demote " + string(n.Name):
			c.Must(Change{ID: opcode.NodeSetParams, Node: string(n.Name), MasterCandidate: new(false)})
		case "gnt-node promote " + string(n.Name):
			c.Must(Candidate(n, true))
		default:
			size, err := strconv.Atoi(strings.TrimPrefix(r.Command, "gnt-cluster modify --candidate-pool-size="))
			c.must(err)
			c.Must(pool(size))
		}
	}

	st, err := c.State()
	c.must(err)
	if len(st.Candidates()) != 2 || st.Params.CandidatePoolSize != 2 || !st.Node(n.ID).Flags.MasterCandidate {
		c.t.Errorf("got %d candidates in a pool of %d, want the former two", len(st.Candidates()), st.Params.CandidatePoolSize)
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
