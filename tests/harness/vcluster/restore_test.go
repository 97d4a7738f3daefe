package vcluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestG7RestoreAtEveryStep kills the new machine before each step that writes.
// The same command then completes it, and the old nodes follow.
func TestG7RestoreAtEveryStep(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, at := range []string{"", "commit", "exchange snapshots", "exchange raft.db", "answer"} {
		t.Run("at "+at, func(t *testing.T) {
			suite.KeepInCI(t, at == "" || at == "exchange raft.db")
			id, err := NewIdentity()
			if err != nil {
				t.Fatal(err)
			}
			Run(t, 3, Options{Pool: 4, Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) { restoreAt(t, c, id, at) })
		})
	}
}

func restoreAt(t *testing.T, c *Cluster, id *age.X25519Identity, at string) {
	clear, err := c.Master().ClearBackup(id)
	c.must(err)
	st, err := c.State()
	c.must(err)
	lost := c.Nodes
	for _, n := range lost {
		n.PowerOff()
	}
	c.Heal()
	fresh := c.Machine()
	fresh.ID = cluster.NewUUID()
	req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: clear}
	if at != "" {
		crashInRestore(t, c, fresh, req, id, at)
	}
	req.Node = cluster.NewUUID() // another run does not know the choice of the first one
	var done rpc.RecoverReply
	c.Await(Limit, func() (err error) {
		if s, serr := fresh.Status(); serr == nil && s.State == "member" {
			return nil // the answer is lost
		}
		done, err = fresh.Restore(req, id)
		return err
	})
	if at == "" {
		fresh.ID = req.Node
		if done.Version.Epoch != 2 || !done.Durable {
			t.Errorf("reply %+v", done)
		}
	}
	c.Await(Limit, fresh.ready)
	for _, n := range lost {
		n.Start()
	}
	c.allAgain(4)
	if st, err := c.State(); err != nil || len(st.Nodes) != 4 || !st.Node(fresh.ID).Flags.MasterCandidate {
		t.Errorf("nodes: %v", err)
	}
}

// crashInRestore kills the machine before the step.
func crashInRestore(t *testing.T, c *Cluster, fresh *Node, req rpc.RestoreRequest, id age.Identity, at string) {
	reached := false
	fresh.fault = func(step string) error {
		if reached = reached || step == at; reached {
			return errors.New("crash before " + step)
		}
		return nil
	}
	var err error
	c.Await(Limit, func() error {
		_, err = fresh.Restore(req, id)
		if cluster.CodeOf(err) == cluster.CodeUnavailable {
			return err // the daemons are not ready yet
		}
		return nil
	})
	if at != "answer" && (err == nil || !strings.Contains(err.Error(), "crash before")) {
		t.Fatalf("the restore ended with %v", err)
	}
	fresh.Crash()
	fresh.fault = nil
	fresh.Start()
}

// TestRestoreIsRefused where the master runs, where a node knows more, and without the recovery keys.
func TestRestoreIsRefused(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, 2, Options{Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		clear, err := c.Master().ClearBackup(id)
		c.must(err)
		c.Must(Candidate(c.Node(2), false))
		fresh := c.Machine()
		st, err := c.State()
		c.must(err)
		req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: cluster.NewUUID(), Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: clear}
		c.Await(Limit, func() error {
			_, err = fresh.Restore(req, id)
			if cluster.CodeOf(err) == cluster.CodeUnavailable {
				return err
			}
			return nil
		})
		if cluster.CodeOf(err) != cluster.CodeConflict {
			t.Errorf("the master runs: %v", err)
		}
		fresh.wantMembership("none")
		req.IgnoreRunningMaster = true
		if _, err = fresh.Restore(req, id); cluster.CodeOf(err) != cluster.CodeMapOlder {
			t.Errorf("nodes hold a newer map: %v", err)
		}
		req.IgnoreNewer = true
		var plan rpc.RecoverReply
		c.must(fresh.local.Do(t.Context(), "POST", rpc.LocalRestore, req, &plan))
		req.Payload, req.NoRecovery = plan.Payload, true
		if err := fresh.local.Do(t.Context(), "POST", rpc.LocalRestore, req, nil); cluster.CodeOf(err) != cluster.CodeBadSignature {
			t.Errorf("without the recovery keys: %v", err)
		}
		fresh.wantMembership("none")

		req.Payload = nil
		c.must(fresh.local.Do(t.Context(), "POST", rpc.LocalRestore, req, &plan)) // an interrupted run
		req.IgnoreRunningMaster = false
		if _, err = fresh.Restore(req, id); cluster.CodeOf(err) != cluster.CodeConflict {
			t.Errorf("the master runs, and newer maps are ignored: %v", err)
		}
		fresh.wantMembership("initializing")
		c.must(fresh.local.Do(t.Context(), "POST", rpc.LocalLeave, nil, nil))
		fresh.wantMembership("none")
		c.Must(Candidate(c.Node(2), true))
	})
}

func (n *Node) wantMembership(want string) {
	n.c.t.Helper()
	if s, err := n.Status(); err != nil || s.State != want {
		n.c.t.Errorf("%s is %s, want %s: %v", n.Name, s.State, want, err)
	}
}

// TestG5UnconfirmedRestoreWarns: the warning outlasts the return of the nodes and a failover, and so
// does its dismissal.
func TestG5UnconfirmedRestoreWarns(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{Pool: 4}, func(t *testing.T, c *Cluster, id age.Identity) {
		restoreAt(t, c, id.(*age.X25519Identity), "")
		c.changeMaster()
		c.wantVerifySays("no node confirmed")
		entries := c.readRemaining().SelectHolder(remaining.Restore)
		if len(entries) != 1 {
			t.Fatalf("entries: %v", entries)
		}
		c.post("/2/remaining/dismiss", fmt.Sprintf(`{"ids":[%q]}`, entries[0].ID), new(wire.RemainingDismissed))
		c.changeMaster()
		c.wantVerifySays("!no node confirmed")
	})
}

// TestG5RestoreAfterRenewal: the backup does not know the keys of the surviving node. The restore still
// notices that node's newer map, and with this map a removal stays in force. The node follows.
func TestG5RestoreAfterRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, renewal := range map[string]Change{
		"node certificates": {ID: opcode.ClusterRenewCrypto, NewCerts: true},
		"CA":                {ID: opcode.ClusterRenewCrypto, NewCA: true},
	} {
		t.Run(name, func(t *testing.T) {
			recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
				p := newCrowd(c, "alice", "bob")
				backup, err := c.Master().ClearBackup(id.(*age.X25519Identity))
				c.must(err)
				c.Must(renewal)
				p.Job(p.submit(remove("bob")))
				c.Settle()
				st, err := c.State()
				c.must(err)

				first := c.Machine()
				req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: cluster.NewUUID(), Incarnation: 1, Name: first.Name, SSHSetup: true, Backup: backup}
				c.Await(Limit, func() error {
					if err = first.local.Do(t.Context(), "POST", rpc.LocalRestore, req, nil); cluster.CodeOf(err) == cluster.CodeUnavailable {
						return err
					}
					return nil
				})
				if cluster.CodeOf(err) != cluster.CodeMapOlder || !strings.Contains(err.Error(), "unauthenticated") {
					t.Errorf("without the maps: %v", err)
				}
				first.PowerOff()

				done := c.restoreOnFresh(id, backup, true)
				if named := len(done.CAWarnings) > 0; named != renewal.NewCA {
					t.Errorf("warnings: %q", done.CAWarnings)
				}
				c.Await(Limit, func() error {
					s, err := c.Node(4).Status()
					if err == nil && (s.Version.Epoch != done.Version.Epoch || !s.Fresh) {
						return fmt.Errorf("node4 holds map %s; fresh: %v", s.Version, s.Fresh)
					}
					return err
				})
				c.Pass(time.Second)
				p.letIn([]*Node{c.Node(4)}, "alice")
			})
		})
	}
}

// TestSurvivorGetsTheRunbookFirst: node4 is off during a restore that does not know its keys. When it is
// back, status and verify must name the runbook before a remedy that erases its maps, or cannot reach it.
func TestSurvivorGetsTheRunbookFirst(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) { // the cluster does not become whole
		c := New(t, 4, Options{Recovery: id.Recipient().String()})
		backup, err := c.Master().ClearBackup(id)
		c.must(err)
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCerts: true})
		st, err := c.State()
		c.must(err)
		c.SyncDisks()
		c.CutPower(c.Nodes...)
		survivor, fresh := c.Node(4), c.Machine()
		fresh.ID = cluster.NewUUID()
		req := rpc.RestoreRequest{Cluster: st.Cluster.UUID, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: backup}
		c.Await(Limit, func() error { _, err := fresh.Restore(req, id); return err })
		survivor.Start()
		c.Pass(time.Minute)
		status, err := readJSON[wire.Status](c.Master(), "/2/status")
		c.must(err)
		verified, _ := c.Must(Change{ID: opcode.ClusterVerify}).ListFindings()
		for command, list := range map[string]finding.List{"status": status.Findings, "verify": verified} {
			isNamed := false
			for _, f := range list {
				if !slices.ContainsFunc(f.Subjects, func(s finding.Subject) bool { return s.Name == string(survivor.Name) }) {
					continue
				}
				before, _, hasRunbook := strings.Cut(fmt.Sprint(f.Remedies), "If you find a survivor later")
				if isNamed = isNamed || hasRunbook; strings.Contains(before, "--readd") || strings.Contains(before, "redist-conf") {
					t.Errorf("%s: the remedies for %q are %v", command, f.Text, f.Remedies)
				}
			}
			if !isNamed {
				t.Errorf("%s does not name the runbook: %v", command, list)
			}
		}
	})
}

// joinAgain does the same as gnt-node add --readd, noded leave and noded join.
func (c *Cluster) joinAgain(n *Node) {
	c.t.Helper()
	c.Must(Change{ID: opcode.NodeReadd, Node: string(n.Name)})
	c.must(n.local.Do(c.t.Context(), "POST", rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil))
	token := c.readdToken(n)
	c.Await(Limit, func() error {
		return n.local.Do(c.t.Context(), "POST", rpc.LocalJoin, rpc.JoinRequest{Token: token}, &rpc.JoinReply{})
	})
}
