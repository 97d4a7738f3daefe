package vcluster

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

// readProof returns the receipt and the summary of a job.
func readProof(j *state.Job) (text string) {
	for _, f := range j.Findings.SelectCode(remaining.CodeReceipt, remaining.CodeSummary) {
		text += f.Text + "\n"
	}
	return text
}

// copyKeyLine gives a node a line that Rolekey did not write, with the SSH key of a candidate.
func (c *Cluster) copyKeyLine(from, to *Node) {
	c.t.Helper()
	line, err := os.ReadFile(from.Paths().SSHKey() + ".pub")
	c.must(err)
	text, err := os.ReadFile(to.AuthorizedKeys())
	if !os.IsNotExist(err) {
		c.must(err)
	}
	c.must(os.WriteFile(to.AuthorizedKeys(), append(text, strings.Join(strings.Fields(string(line))[:2], " ")+" copy\n"...), 0o600))
}

// TestG4EveryLossOfRoleIsProved: the job sees a line that no earlier report had.
func TestG4EveryLossOfRoleIsProved(t *testing.T) {
	suite.Require(t, suite.Slow)
	drain := func(n *Node) Change {
		return Change{ID: opcode.NodeSetParams, Node: string(n.Name), Drained: new(true)}
	}
	for name, c := range map[string]struct {
		change func(*Node) Change
		mode   cluster.SSHKeyMode
		reach  cluster.SSHReach
	}{
		"demote":         {change: func(n *Node) Change { return Candidate(n, false) }},
		"offline":        {change: func(n *Node) Change { return Offline(n, true) }, reach: cluster.ReachMaster},
		"remove":         {change: Remove, reach: cluster.ReachNone},
		"drain, sharing": {change: drain, mode: cluster.KeyShared},
	} {
		t.Run(name, func(t *testing.T) {
			tc := c
			Run(t, 2, Options{Pool: 2, Reach: tc.reach}, func(t *testing.T, c *Cluster) {
				if tc.mode != "" {
					c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: tc.mode})
				}
				c.Settle()
				master, n := c.Node(1), c.Node(2)
				c.copyKeyLine(n, master)
				j := c.Must(tc.change(n))
				const receipt = "1 of 1 nodes refuse its certificate, and 0 its SSH key\n"
				if proof := readProof(j); !j.Findings.LeavesOpen() || !strings.HasPrefix(proof, receipt) || !strings.Contains(proof, ": possible on "+string(master.Name)) {
					t.Errorf("%s%+v", proof, j.Findings)
				}
			})
		})
	}
}

// TestProofWaitsForNoDeadNode: a job takes no longer than its own steps, which have waited already.
func TestProofWaitsForNoDeadNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 5, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		c.Settle()
		c.Node(5).PowerOff()
		c.Must(Change{ID: opcode.NodeSetParams, Node: string(c.Node(5).Name), Drained: new(true)})
		c.Node(4).PowerOff()
		j := c.Must(Change{ID: opcode.NodeSetParams, Node: string(c.Node(3).Name), Drained: new(true), Force: true, AutoPromote: true})
		lines := slices.Concat(j.Log...)
		if proof := readProof(j); !strings.HasPrefix(proof, "2 of 4 nodes refuse") || !strings.Contains(proof, "not checked") {
			t.Errorf("%s%+v", proof, lines)
		}
		began := c.Now()
		j = c.Must(Change{ID: opcode.NodeSetParams, Node: string(c.Node(4).Name), Offline: new(true)})
		withProof := c.Now() - began
		began = c.Now()
		c.Must(Change{ID: opcode.ClusterSetParams, MinRSABits: 3072})
		if without := c.Now() - began; withProof > without+50*time.Millisecond {
			t.Errorf("a change takes %s with the proof, and %s without: %s", withProof, without, readProof(j))
		}
	})
}

// TestG4KeptSharedKeyIsListed: --no-rotate leaves nothing open, but is no "none".
func TestG4KeptSharedKeyIsListed(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: cluster.KeyShared})
		c.Settle()
		keep := Candidate(c.Node(3), false)
		keep.NoRotate = true
		for range 2 {
			j := c.Must(keep)
			proof := readProof(j)
			if j.Findings.LeavesOpen() || len(j.Findings.SelectCode("shared-key-known")) != 1 || !strings.Contains(proof, "its certificate\n") || !strings.Contains(proof, ": it knows the shared SSH key") {
				t.Errorf("%s%+v", proof, j.Findings)
			}
		}
		c.wantRemaining("the key is kept", c.Node(3).Short()+" ssh-key  known-shared-key listed")
		if proof := readProof(c.Must(Candidate(c.Node(3), false))); !strings.Contains(proof, "and SSH key\n") || !strings.Contains(proof, ": none") {
			t.Errorf("after the replacement: %s", proof)
		}
		c.wantRemaining("the key is replaced")
	})
}
