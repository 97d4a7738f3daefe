package vcluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// listed describes one part of a renewal. now returns the listed keys or certificates, and
// whole returns nil if the renewal is complete.
type listed struct {
	change Change
	now    func(*Cluster) []cluster.Digest
	whole  func(*Cluster) error
}

// everyRenewal contains the parts of a renewal that change the map or the roster.
var everyRenewal = map[string]listed{
	"certificates": {Change{NewCerts: true}, (*Cluster).pins, (*Cluster).renewedAll},
	"authority":    {Change{NewCA: true}, (*Cluster).pins, (*Cluster).renewedAll},
	"SSH keys":     {Change{NewSSH: true}, (*Cluster).sshKeys, func(c *Cluster) error { return c.keysOfAll(c.sshKeys) }},
	"signing keys": {Change{NewSigning: true}, (*Cluster).signed, (*Cluster).oneSigningKey},
	"all": {
		Change{NewCA: true, NewSigning: true, NewGossip: true, NewSSH: true},
		func(c *Cluster) []cluster.Digest { return slices.Concat(c.pins(), c.sshKeys(), c.signed()) },
		func(c *Cluster) error {
			return errors.Join(c.renewedAll(), c.oneSigningKey(), c.oneGossipKey(), c.keysOfAll(c.sshKeys))
		},
	},
}

// pause cuts a node off for a short time, so that it may just lose its role. Messages to it
// arrive later.
func pause(c *Cluster, n *Node) {
	c.Partition(n)
	c.Pass(time.Duration(c.rand.IntN(1500)) * time.Millisecond)
	c.Heal()
}

// keysOfAll returns nil if there is one key for each candidate.
func (c *Cluster) keysOfAll(keys func() []cluster.Digest) error {
	st, err := c.State()
	if err != nil {
		return err
	}
	if n, want := len(keys()), len(st.Candidates()); n != want {
		return fmt.Errorf("%d keys are listed of %d candidates", n, want)
	}
	return idle(st)
}

// span makes a renewal without faults, and returns its duration.
func (c *Cluster) span(ch Change) time.Duration {
	c.t.Helper()
	m := c.Master()
	id, err := c.SubmitTo(m, ch)
	c.must(err)
	begun := c.Now()
	for {
		st, err := m.Masterd().State()
		c.must(err)
		if st.Jobs[id].Status.Ended() {
			return c.Now() - begun
		}
		c.Pass(step)
	}
}

// chooseMoment returns a random time in part k of a span that is divided into this number of parts.
func (c *Cluster) chooseMoment(span time.Duration, k, of int) time.Duration {
	return time.Duration((float64(k) + c.rand.Float64()) / float64(of) * float64(span))
}

// eventually waits for a periodic task of the master. It checks the condition only once a
// second.
func (c *Cluster) eventually(cond func() error) (err error) {
	_, err = waittest.Wait{Limit: 5 * time.Minute, Every: time.Second}.Poll(c.t.Context(), func() error {
		c.awaitIdle()
		return cond()
	})
	return err
}

// inTheMidst makes a renewal for each of some moments, and causes an event on a node at that
// moment. Then it waits until the renewal is complete, and nothing old is listed.
func inTheMidst(t *testing.T, c *Cluster, r listed, moments int, happen func(c *Cluster, n *Node, id int64), ends ...state.JobStatus) {
	r.change.ID = opcode.ClusterRenewCrypto
	span := c.span(r.change)
	if every {
		moments *= 10
	}
	for k := range moments {
		c.Pass(2 * time.Second) // certificates contain the second of their issue
		c.Settle()
		before, target := r.now(c), c.Master()
		id, err := c.SubmitTo(target, r.change)
		c.must(err)
		if k%2 == 1 {
			target = c.other()
		}
		at := c.chooseMoment(span, k, moments)
		c.Pass(at)
		happen(c, target, id)
		j := c.Job(id)
		c.Settle()
		what := fmt.Sprintf("%s after %v of %v, job is %s %s", target.Short(), at, span, j.Status, j.Error)
		if !slices.Contains(ends, j.Status) {
			t.Error(what)
		}
		if err := c.eventually(func() error {
			if err := r.whole(c); err != nil || j.Status != state.JobSuccess {
				return err
			}
			return c.none(before, func() []cluster.Digest { return r.now(c) })
		}); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		c.Settle()
		if back := r.now(c); j.Status == state.JobCanceled && c.none(before, func() []cluster.Digest { return back }) == nil {
			t.Errorf("%s: it did not go back", what)
		}
	}
}

// TestG7RenewalIsCanceled: a renewal has a fault and is then canceled. It returns to the old
// keys, or continues to its end. The next renewal is complete.
func TestG7RenewalIsCanceled(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, r := range everyRenewal {
		t.Run(name, func(t *testing.T) {
			suite.KeepInCI(t, name == "authority" || name == "SSH keys")
			Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
				whole := r
				whole.whole = func(c *Cluster) error { return c.listedOnce(r.now) }
				inTheMidst(t, c, whole, 4, func(c *Cluster, n *Node, id int64) {
					n.Restart()
					err := c.Master().Masterd().Cancel(t.Context(), id, "test", "cancel")
					if st, _ := c.State(); err != nil && st != nil && !st.Jobs[id].Status.Ended() {
						t.Error(err)
					}
				}, state.JobSuccess, state.JobCanceled)
				inTheMidst(t, c, r, 1, func(*Cluster, *Node, int64) {}, state.JobSuccess)
			})
		})
	}
}

// listedOnce returns nil if no old key is listed beside a new one.
func (c *Cluster) listedOnce(now func(*Cluster) []cluster.Digest) error {
	st, err := c.State()
	if err != nil {
		return err
	}
	if st.CA.Next != nil || len(st.CA.Old) > 0 {
		return fmt.Errorf("%d authorities are trusted", len(st.CA.Roots()))
	}
	for _, n := range st.SortedNodes() {
		if keys := n.Keys; len(n.Server) != 1 || len(n.Identity) != 1 || keys != nil && (len(keys.Client) != 1 || len(keys.SSH) != 1) {
			return fmt.Errorf("two of a kind are listed of %s", n.Name)
		}
	}
	return idle(st)
}
