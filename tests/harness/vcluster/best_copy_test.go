package vcluster

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// readAdvice returns the hint with which gnt-cluster status fails on a node.
func (n *Node) readAdvice() string {
	n.c.t.Helper()
	var refusal struct{ Hint string }
	text, _ := n.Ask("/2/status") // the refusal is in the text
	n.c.must(json.Unmarshal(text, &refusal))
	return refusal.Hint
}

var (
	advisedNode = regexp.MustCompile(`take the recovery key to node(\d)`)
	advisedEnd  = regexp.MustCompile(`log ends in map 1\.(\d+), entry (\d+)`)
)

// chooseByAdvice returns the candidate on which an administrator recovers who reads the status on n.
func (c *Cluster) chooseByAdvice(n *Node) *Node {
	c.t.Helper()
	advice := n.readAdvice()
	_, refusal := n.PlanRecovery(true)
	c.t.Logf("status: %s\nrecover: %v", advice, refusal)
	if got, want := advisedNode.FindString(cluster.HintOf(refusal)), advisedNode.FindString(advice); got != want {
		c.t.Fatalf("recover says %q, but the status says %q", got, want)
	}
	if m := advisedNode.FindStringSubmatch(advice); m != nil {
		return c.Node(int(m[1][0] - '0'))
	}

	var best *Node
	var highest string
	for _, other := range c.Nodes {
		if other != n && !strings.Contains(advice, string(other.Name)) {
			continue
		}
		m := advisedEnd.FindStringSubmatch(other.readAdvice())
		if m == nil {
			c.t.Fatalf("%s does not say where its log ends: %s", other.Short(), other.readAdvice())
		}
		if end := fmt.Sprintf("%9s%9s", m[1], m[2]); end > highest {
			best, highest = other, end
		}
	}
	return best
}

// TestAdviceKeepsTheBestCopy has the rows of TestWhereToRecover that depend on whole daemons. One API user
// is added after each snapshot, and a regular node keeps the newest map.
func TestAdviceKeepsTheBestCopy(t *testing.T) {
	suite.Require(t, suite.Slow)
	users := map[string]int{"lost": 0, "damaged": 0, "off": 0, "older": 1, "leading": 1, "newer": 2, "intact": 3}
	for i, row := range []string{"newer older", "older newer", "newer lost", "leading intact", "damaged intact", "older newer off"} {
		t.Run(row, func(t *testing.T) {
			suite.KeepInCI(t, i == 0)
			kinds := strings.Fields(row)
			recoverable(t, len(kinds)+1, Options{Pool: len(kinds)}, func(t *testing.T, c *Cluster, id age.Identity) {
				c.spoilDisks(kinds, users)
				for i, kind := range kinds {
					if advice := c.Node(i + 1).readAdvice(); strings.Contains(advice, "backup") == (kind == "intact") {
						t.Errorf("the %s disk says %q, want a backup named unless the disk is intact", kind, advice)
					}
				}

				_, err := c.chooseByAdvice(c.Node(1)).Recover(id)
				c.must(err)
				c.allAgain(len(kinds))

				st, err := c.State()
				c.must(err)
				best := slices.MaxFunc(kinds, func(a, b string) int { return users[a] - users[b] })
				if got := len(st.RAPI.Users); got != users[best] {
					t.Errorf("got %d API users, want the %d of the %s disk", got, users[best], best)
				}
			})
		})
	}
}

// spoilDisks adds three API users, and restarts each candidate with one kind of disk. users
// says after how many of them a candidate of each kind has its snapshot taken, or is switched off.
func (c *Cluster) spoilDisks(kinds []string, users map[string]int) {
	c.Settle()
	snapshots := map[*Node]string{}
	for added := range 3 {
		for i, kind := range kinds {
			switch n := c.Node(i + 1); {
			case users[kind] != added:
			case kind == "off":
				n.PowerOff()
			case added > 0:
				snapshots[n] = n.Backup(n.Short() + "-snapshot")
			}
		}
		c.setUser(fmt.Sprint("user", added), "old")
		c.Pass(time.Second)
	}

	candidates := c.Nodes[:len(kinds)]
	for _, n := range candidates {
		if n.Up() {
			n.PowerOff()
		}
	}
	for n, snapshot := range snapshots {
		n.PutBack(snapshot)
	}
	for i, kind := range kinds {
		switch n := c.Node(i + 1); kind {
		case "lost":
			c.must(os.Remove(n.at.RaftDB()))
		case "damaged":
			c.must(os.Truncate(n.at.RaftDB(), int64(2*os.Getpagesize())))
		case "leading":
			c.Partition(n)
			n.Start()
			for range 3 {
				c.Do(Change{ID: opcode.ClusterVerify})
			}
		}
	}

	// Each candidate gets the newest map before the next one starts, so that none updates another's copy.
	c.Heal()
	for _, n := range candidates {
		if !n.Up() {
			n.Start()
		}
		c.Pass(90 * time.Second)
	}
}

// TestRecoveryBesideAnUnknownCopy: the other candidate tells only the length of its log.
func TestRecoveryBesideAnUnknownCopy(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{Pool: 2}, func(t *testing.T, c *Cluster, id age.Identity) {
		n, other := c.Node(1), c.Node(2)
		c.spoilDisks([]string{"newer", "older"}, map[string]int{"older": 1, "newer": 2})
		end := other.lies(rpc.SeenReply{Last: 1, Leads: new(false)})
		defer end()

		_, err := n.Recover(id)
		if text := fmt.Sprint(err, cluster.HintOf(err)); cluster.CodeOf(err) != cluster.CodeConflict || strings.Contains(text, "newer") {
			t.Errorf("got %q, want a refusal that calls no copy newer", text)
		}

		n.evict(other, false)
		_, err = n.Recover(id)
		c.must(err)
		end()
		other.Start()
		c.allAgain(2)
	})
}

// TestDamagedOnlyCandidate ends with the runbook's steps for a cluster without a backup.
func TestDamagedOnlyCandidate(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 2, Options{Pool: 1}, func(t *testing.T, c *Cluster, id age.Identity) {
		n := c.Node(1)
		c.spoilDisks([]string{"damaged"}, nil)
		_, err := n.PlanRecovery(true)
		for _, text := range []string{n.readAdvice(), fmt.Sprint(err, cluster.HintOf(err))} {
			if !strings.Contains(text, "backup") || strings.Contains(text, "nil pointer") {
				t.Errorf("got %q, want the advice to restore a backup", text)
			}
		}

		c.must(os.Remove(n.at.RaftDB()))
		n.Restart()
		c.goOn(n, id)
	})
}

// TestRecoveryKeepsAnOpenLog: after raft.db was deleted, only the running daemon has the state.
func TestRecoveryKeepsAnOpenLog(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 2, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		n := c.Node(2)
		c.Settle()
		c.Node(1).PowerOff()
		c.Pass(20 * time.Second)
		c.must(os.Rename(n.at.RaftDB(), n.at.RaftDB()+".away"))

		if _, err := n.Recover(id); !strings.Contains(cluster.HintOf(err), "gnt-cluster backup") {
			t.Fatalf("got %v, want the advice to make a backup", err)
		}
		_, err := n.ClearBackup(id.(*age.X25519Identity))
		c.must(err)

		c.must(os.Rename(n.at.RaftDB()+".away", n.at.RaftDB()))
		c.Heal()
		c.Node(1).Start()
	})
}
