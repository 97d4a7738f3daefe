package vcluster

import (
	"crypto/rsa"
	"errors"
	"fmt"
	"math/big"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

func changeReach(r cluster.SSHReach) Change { return Change{ID: opcode.ClusterSetParams, Reach: r} }

// checkClientFiles checks on all running nodes whether root's ssh has the cluster's files.
func (c *Cluster) checkClientFiles(want bool) (all error) {
	for _, n := range c.Up() {
		hosts, _ := n.KnownHosts()
		_, err := os.Stat(n.Paths().SSHDropIn())
		if strings.Contains(hosts, "ROLEKEY") != want || (err == nil) != want {
			all = errors.Join(all, fmt.Errorf("%s: drop-in: %v; known_hosts:\n%s", n.Name, err, hosts))
		}
	}
	return all
}

func (p *crowd) wantCleanVerify() {
	p.t.Helper()
	if report := (&ward{crowd: p}).verifyAndForget(); strings.Contains(report, "ERROR") || strings.Contains(report, "WARNING") {
		p.t.Error(report)
	}
}

// TestSwitchToNoReach: the switch is a revocation, which a node that is away leaves open.
func TestSwitchToNoReach(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		p, away := newCrowd(c, "alice", "bob"), c.Node(4)
		away.PowerOff()
		open := c.Must(changeReach(cluster.ReachNone)).Remaining
		if len(open) != 3 || open[0].Node != away.Name || open[0].Until == nil {
			t.Errorf("remaining: %v", open)
		}
		c.must(c.checkClientFiles(false))
		c.Heal()
		away.Start()
		c.Settle()
		c.awaitNoneRemaining()
		c.must(c.checkClientFiles(false))
		p.letIn(c.Nodes, "alice", "bob")
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewSSH: true})
		c.Settle()
		p.wantCleanVerify()

		away.PowerOff()
		p.change(remove("bob"))
		if open := c.readRemaining(); len(open) != 1 || open[0].Until == nil {
			t.Errorf("bob's key expires on a node without keys of nodes, too: %v", open)
		}
		c.Heal()
		away.Start()
		c.Settle()
		c.Must(changeReach(cluster.ReachCandidates))
		c.must(c.checkClientFiles(true))
		c.Settle()
		c.awaitNoneRemaining()
	})
}

// TestNoReachBesideOtherTools: root's files are links as on Proxmox, and host keys are shared or missing.
func TestNoReachBesideOtherTools(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{Reach: cluster.ReachNone, Pool: 1}, func(t *testing.T, c *Cluster) {
		clone, bare := c.Machine(), c.Machine()
		shared, err := os.ReadFile(c.Node(1).hostKeyFile())
		c.must(err)
		theirs := clone.Paths().In("/etc/ssh/ssh_known_hosts")
		c.must(errors.Join(
			os.WriteFile(clone.hostKeyFile(), shared, 0o644), os.Remove(bare.hostKeyFile()),
			os.WriteFile(theirs, nil, 0o644), os.Symlink(theirs, clone.Paths().In("/root/.ssh/known_hosts")),
		))
		for _, n := range []*Node{clone, bare} {
			n.Reboot()
			c.Join(n)
		}
		p := newCrowd(c, "alice")
		c.Pass(2 * time.Minute)
		report := (&ward{crowd: p}).verifyAndForget()
		warning := "WARNING: node " + string(clone.Name) + ": has the host key"
		if strings.Contains(report, "ERROR") || strings.Count(report, "WARNING") != 1 || !strings.Contains(report, warning) {
			t.Errorf("want only the warning about the shared host key:\n%s", report)
		}
		c.must(c.checkClientFiles(false))
		if _, err := bare.KnownHosts(); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("known_hosts was made: %v", err)
		}
	})
}

// TestRecoveryKeepsFormat4 recovers on a voter that has missed all of these changes.
func TestRecoveryKeepsFormat4(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		short, err := ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 2047, 1), E: 65537})
		c.must(err)
		token := cluster.SSHKey{Type: ssh.KeyAlgoSKED25519, Blob: ssh.Marshal(struct{ Type, Key, App string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"})}
		p, left := newCrowd(c), c.other()
		start := left.StopMasterd()
		c.Must(Change{ID: opcode.ClusterSetParams, Reach: cluster.ReachNone, MinRSABits: 2048})
		p.change(roles.AdminRequest{
			Name: "alice", New: true, SSH: &[]cluster.SSHKey{token, sshkeys.KeyOf(short)}, Options: cluster.OptionsByKey{}.With(token, cluster.KeyOptions{VerifyRequired: true}),
		})
		for _, n := range c.Nodes[:3] {
			if n != left {
				n.PowerOff()
			}
		}
		start()
		c.goOn(left, id)
		var s *state.State
		c.Await(Limit, func() (err error) { s, err = c.State(); return err })
		if s.Params.SSHReach != cluster.ReachNone || s.Params.MinRSABits != 2048 || !s.Params.SSHSetup || !s.HeadMap().Person("alice").Options.Find(token).VerifyRequired {
			t.Errorf("%+v\n%+v", s.Params, s.Admins)
		}
		text, err := os.ReadFile(left.AuthorizedKeys())
		if err != nil || strings.Count(string(text), " rolekey:") != 2 || !strings.Contains(string(text), `",verify-required sk-ssh`) {
			t.Errorf("%v\n%s", err, text)
		}
	})
}

// TestNoReachNeedsNoSSH: a failover, an unlock, grants, a backup and a restore work although no node
// can log in to another, and none of them brings such access back.
func TestNoReachNeedsNoSSH(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{Reach: cluster.ReachNone, Pool: 4}, func(t *testing.T, c *Cluster, id age.Identity) {
		p, bob := newCrowd(c, "alice"), c.Hire("bob")
		c.offer(c.Node(3))
		c.Lock(true)
		c.Await(Limit, c.following)
		next := c.other()
		next.Reboot()
		c.Await(Limit, next.locked)
		c.must(next.Unlock(bob))
		c.Await(Limit, func() error { _, err := next.Masterd().State(); return err })
		c.Settle()
		if _, err := next.failover(""); err != nil || c.Master() != next {
			t.Fatalf("%s is master: %v", c.Master().Short(), err)
		}
		c.Lock(false)
		c.Await(Limit, c.following)
		p.wantOnlyAlice()

		restoreAt(t, c, id.(*age.X25519Identity), "")
		c.Await(Limit, func() error {
			return errors.Join(c.Node(4).has("web", true), c.Node(4).has("db", false), c.Node(3).has("token", true))
		})
		p.wantOnlyAlice()
	})
}

// wantOnlyAlice checks that all nodes admit alice and no node, and leave root's ssh alone.
func (p *crowd) wantOnlyAlice() {
	p.t.Helper()
	p.letIn(p.Nodes, "alice")
	p.must(p.checkClientFiles(false))
	for _, n := range p.Nodes {
		if text, err := os.ReadFile(n.AuthorizedKeys()); err != nil || strings.Count(string(text), " rolekey:") != 1 {
			p.t.Errorf("%s: %v\n%s", n.Short(), err, text)
		}
	}
}
