package vcluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/consensus"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// routineOptions has a latency that makes each step of a change last for several readings of the status.
var routineOptions = Options{Pool: 2, Latency: 15 * time.Millisecond, Timing: consensus.DefaultTiming}

// readStatusDuring reads the master's status every 10 ms while work runs, and until a reading
// after that has the level ok.
func (c *Cluster) readStatusDuring(work func()) (readings []wire.Status) {
	master := c.Master()
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			s, err := readJSON[wire.Status](master, "/2/status")
			if err != nil {
				c.t.Errorf("read the status: %v", err)
				return
			}
			readings = append(readings, s)

			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	defer func() {
		close(stop)
		<-stopped
	}()

	work()
	c.Await(Limit, func() error {
		s, err := readJSON[wire.Status](master, "/2/status")
		if err == nil && s.Level != finding.OK {
			err = fmt.Errorf("the status is %s: %+v", s.Level, s.Findings)
		}
		return err
	})
	return readings
}

// wantNoAlarm fails if the status asks for attention during work, except with the tolerated codes. It
// returns whether a reading showed a revocation in progress.
func (c *Cluster) wantNoAlarm(name string, work func(), tolerated ...finding.Code) (sawProgress bool) {
	c.t.Helper()
	alarms := map[string]int{}
	for _, s := range c.readStatusDuring(work) {
		for _, f := range s.Findings {
			isAlarm := f.Severity.Rank() > finding.Busy.Rank() && !slices.Contains(tolerated, f.Code)
			isProgress := f.Severity == finding.Busy && strings.HasPrefix(string(f.Code), "remaining-")
			isMisleading := strings.Contains(fmt.Sprint(f), "answer") || strings.Contains(s.Headline, "All is well")
			if isAlarm || (isProgress && isMisleading) {
				alarms[fmt.Sprintf("%s %s %s: %s %v", s.Headline, f.Severity, f.Code, f.Text, f.Subjects)]++
			}
			sawProgress = sawProgress || (isProgress && strings.Contains(s.Headline, "in progress"))
		}
	}

	for alarm, count := range alarms {
		c.t.Errorf("%s: %d readings say: %s", name, count, alarm)
	}
	return sawProgress
}

// wantQuietRevocation is wantNoAlarm for work that must be shown as a revocation in progress.
func (c *Cluster) wantQuietRevocation(name string, work func(), tolerated ...finding.Code) {
	c.t.Helper()
	if !c.wantNoAlarm(name, work, tolerated...) {
		c.t.Errorf("%s: no reading shows a revocation in progress", name)
	}
}

func TestRoutineChangesOfPeopleRaiseNoAlarm(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, routineOptions, func(_ *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob", "carol", "dana")
		c.wantQuietRevocation("removal", func() { p.change(remove("bob")) })
		c.wantQuietRevocation("--from", func() { p.change(roles.AdminRequest{Name: "carol", From: &[]string{"192.0.2.0/24"}}) })
		c.wantQuietRevocation("--on", func() { p.change(roles.AdminRequest{Name: "carol", On: &[]string{"node:" + string(c.Node(3).Name)}}) })

		p.change(roles.AdminRequest{Name: "dana", Until: new(time.Now().Add(10 * time.Second).Truncate(time.Second))})
		c.Pass(7 * time.Second)
		c.wantQuietRevocation("--until", func() { c.Pass(4 * time.Second) })
	})
}

func TestRoutineChangesOfRolesRaiseNoAlarm(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, mode := range []cluster.SSHKeyMode{cluster.KeyPerCandidate, cluster.KeyShared} {
		Run(t, 3, routineOptions, func(_ *testing.T, c *Cluster) {
			if mode == cluster.KeyShared {
				c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: mode})
				c.Settle()
			}
			n := c.Node(3)
			drain := Change{ID: opcode.NodeSetParams, Node: string(n.Name), Drained: new(true)}
			const knownKey = "remaining-known-shared-key"

			c.wantNoAlarm("promotion", func() { c.Must(Candidate(n, true)) })
			c.wantQuietRevocation("demotion and promotion", func() {
				c.Must(Candidate(n, false))
				c.Must(Candidate(n, true))
			}, knownKey)
			c.wantQuietRevocation("drain", func() { c.Must(drain) }, knownKey)
			c.wantNoAlarm("renewal", func() { c.Must(Change{ID: opcode.ClusterRenewCrypto, NewSSH: true}) })
		})
	}
}

func TestRoutineChangesOfMembersRaiseNoAlarm(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, routineOptions, func(_ *testing.T, c *Cluster) {
		newCrowd(c, "alice", "bob").change(remove("bob"))
		n := c.newNode(3)
		c.Nodes = append(c.Nodes, n)
		n.Start()

		c.wantNoAlarm("join", func() { c.Join(n) })
		c.wantNoAlarm("promotion", func() { c.Must(Candidate(n, true)) })
		c.wantNoAlarm("renewal", func() {
			c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCerts: true, NewSigning: true, NewGossip: true})
		})
		c.wantQuietRevocation("removal", func() { c.Must(Remove(n)) })
	})
}

func TestRoutineChangesUnderAutolockRaiseNoAlarm(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, routineOptions, func(_ *testing.T, c *Cluster) {
		c.Hire("alice")
		c.Hire("bob")
		c.Lock(true)
		c.Settle()

		c.wantNoAlarm("promotion", func() { c.Must(Candidate(c.Node(3), true)) })
		c.wantQuietRevocation("removal", func() { (&crowd{Cluster: c}).change(remove("bob")) })
		c.wantQuietRevocation("demotion", func() { c.Must(Candidate(c.Node(3), false)) })
	})
}

// TestFailoverDuringRevocation: the next master reports no error about nodes that it has yet to ask.
func TestFailoverDuringRevocation(t *testing.T) {
	suite.Require(t, suite.Slow)
	options := routineOptions
	options.Pool = 3
	Run(t, 3, options, func(t *testing.T, c *Cluster) {
		newCrowd(c, "alice", "bob")
		old, next := c.Master(), c.other()
		c.Fire(&Person{Name: "bob"})

		var failover sync.WaitGroup
		defer failover.Wait()
		failover.Go(func() {
			if _, err := old.failover(string(next.Name)); err != nil {
				t.Errorf("failover: %v", err)
			}
		})

		c.Await(Limit, func() error {
			s, err := readJSON[wire.Status](next, "/2/status")
			if err == nil && s.Level == finding.Error {
				t.Errorf("the new master says %q: %+v", s.Headline, s.Findings)
			}
			if err == nil && s.Level != finding.OK {
				return fmt.Errorf("the status is %s: %+v", s.Level, s.Findings)
			}
			return err
		})
	})
}

// TestStreamOfChangesHidesNoFrozenNode: there is a new map every second. The removal is in progress at
// first, and an error from five seconds after it at the latest.
func TestStreamOfChangesHidesNoFrozenNode(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 1, Lease: time.Minute}, func(t *testing.T, c *Cluster) {
		p := newCrowd(c, "alice", "bob")
		master, frozen := c.Master(), c.Node(3)
		c.Partition(frozen)
		p.submit(remove("bob"))

		var changes sync.WaitGroup
		defer changes.Wait()
		for seconds := 1; seconds <= 10; seconds++ {
			c.Pass(time.Second)
			s, err := readJSON[wire.Status](master, "/2/status")
			c.must(err)

			got := s.Findings.SelectCode("remaining-unreachable").FindWorst()
			if (seconds == 1 && got != finding.Busy) || (seconds > 5 && got != finding.Error) || s.Level != got {
				t.Errorf("after %d s: %s, %q, %+v", seconds, s.Level, s.Headline, s.Findings)
			}
			if !p.accepts(frozen, "bob") {
				t.Fatal("the frozen node has the removal")
			}
			c.wantOpenEntryOn(frozen)

			changes.Go(func() { master.addSSHUser(fmt.Sprint("newcomer", seconds)) })
		}
		c.WantAgreement(agreement.Failure{Code: "remaining-unreachable", Severity: finding.Error, Node: frozen.Short()})

		c.Heal()
		c.awaitNoneRemaining()
	})
}

// wantOpenEntryOn fails unless the metric of remaining access counts an open entry.
func (c *Cluster) wantOpenEntryOn(n *Node) {
	_, text := c.getMonitorPage(c.Master().Masterd(), "/metrics")
	if want := `{reason="unreachable",severity="open"} 1`; !strings.Contains(text, want) {
		c.t.Errorf("the metrics lack %s, although %s accepts a revoked key", want, n.Short())
	}
}

// addSSHUser adds an administrator with an SSH key, without waiting in the job queue.
func (n *Node) addSSHUser(name string) {
	admin := &state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(1, name)}}
	err := n.Masterd().Change(n.c.t.Context(), state.KindAdmin, state.AdminChange{Name: name, Set: admin}, "test", rpc.NewRequestID())
	if err != nil {
		n.c.t.Errorf("add %s: %v", name, err)
	}
}
