package vcluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

// putTeam sends a list of administrators to the master, as gnt-cluster admin apply does.
func (c *Cluster) putTeam(people ...teamfile.Person) (plan wire.TeamPlan, err error) {
	c.t.Helper()
	m := c.Master()
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return m.dialMasterd(ctx) }}
	defer t.CloseIdleConnections()
	body, err := json.Marshal(wire.Team{People: people})
	c.must(err)
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPut, "http://masterd/2/team", bytes.NewReader(body))
	c.must(err)
	r.Header.Set("Content-Type", "application/json")
	a, err := t.RoundTrip(r)
	c.must(err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if c.must(err); a.StatusCode != http.StatusOK {
		return plan, errors.New(string(text))
	}
	return plan, json.Unmarshal(text, &plan)
}

// applyTeam applies a list that changes something.
func (c *Cluster) applyTeam(people ...teamfile.Person) (wire.TeamPlan, *state.Job) {
	c.t.Helper()
	plan, err := c.putTeam(people...)
	c.must(err)
	j := c.Job(plan.Job)
	if !plan.Changed || j.Status != state.JobSuccess {
		c.t.Fatalf("changed: %t; %s: %s", plan.Changed, j.Status, j.Error)
	}
	return plan, j
}

func (c *Cluster) wantSameTeam(people ...teamfile.Person) wire.TeamPlan {
	c.t.Helper()
	plan, err := c.putTeam(people...)
	if c.must(err); plan.Changed || plan.Job != 0 {
		c.t.Fatalf("%+v", plan)
	}
	return plan
}

func (p *crowd) list(name string) teamfile.Person {
	return teamfile.Person{Name: name, Keys: []teamfile.Key{{SSHKey: p.keys[name]}}}
}

// TestG4ListRemovesWhileAway: the same list says that a node is behind until it is back.
func TestG4ListRemovesWhileAway(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		p, off := newCrowd(c, "alice", "bob", "carl"), c.Node(4)
		off.PowerOff()
		_, j := c.applyTeam(p.list("bob"))
		p.letIn(c.Up(), "bob")
		again := c.wantSameTeam(p.list("bob"))
		if len(j.Unreachable) != 1 || len(j.Remaining) != 2 || len(again.Unreachable) != 1 || len(again.Remaining) != 2 || !again.Remaining.IsPending() {
			t.Errorf("the job: %v, %v; repeated: %+v", j.Unreachable, j.Remaining, again)
		}
		c.Await(Limit, func() error {
			return errors.Join(c.Master().auditedAll(`"op":"admin"`, `"target":"alice"`, `"administrator":"removed"`),
				c.Master().auditedAll(`"op":"admin"`, `"target":"carl"`, `"administrator":"removed"`))
		})
		c.Heal()
		off.Start()
		c.Settle()
		c.changeMaster()
		if again = c.wantSameTeam(p.list("bob")); len(again.Unreachable)+len(again.Remaining) > 0 {
			t.Errorf("%+v", again)
		}
		if _, err := c.putTeam(p.list("alice"), p.list("bob")); err == nil || !strings.Contains(err.Error(), "--readmit alice") {
			t.Errorf("an old file at the next master: %v", err)
		}
	})
}

// TestListUnderAutolock: the candidates get new keys when a list takes a recipient key away, and
// the master's removal of an expired one changes nothing for the list.
func TestListUnderAutolock(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		list := func(p *Person) teamfile.Person {
			return teamfile.Person{Name: p.Name, Recipient: p.id.Recipient().String()}
		}
		alice, bob, carl := c.Hire("alice"), c.Hire("bob"), list(c.Hire("carl"))
		c.Lock(true)
		c.Settle()
		alice.Name, carl.Until = "alicia", time.Now().Add(time.Minute)
		plan, j := c.applyTeam(list(alice), carl)
		if log := fmt.Sprint(j.Log); !plan.Rekeys || !strings.Contains(log, "person bob: with the recipient key, earlier backups") || strings.Contains(string(j.OpResult[0]), "not_locked") {
			t.Errorf("%+v, %s, %s", plan, log, j.OpResult[0])
		}
		c.Await(3*time.Minute, func() error {
			st, err := c.State()
			if err == nil && st.Admin("carl").Recipient != "" {
				err = errors.New("carl has his key")
			}
			return err
		})
		c.wantSameTeam(list(alice), carl)
		n := c.other()
		n.Reboot()
		c.Await(Limit, func() error {
			if n.Unlock(bob) == nil {
				t.Error("bob has unlocked a node")
			}
			return n.Unlock(alice)
		})
	})
}

// TestG4ListKeepsSuspension: neither the same file nor a rename confirms what a recovery gave back.
func TestG4ListKeepsSuspension(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newCrowd(c, "alice", "bob")
		c.recoverMinority(id, func() { p.change(remove("bob")) })
		c.healAfterRecovery()
		c.awaitReturned("bob ssh-key")
		if plan := c.wantSameTeam(p.list("alice"), p.list("bob")); !strings.Contains(fmt.Sprint(plan.Warnings), "bob is suspended") {
			t.Errorf("%+v", plan)
		}
		renamed := p.list("bob")
		renamed.Name = "robert"
		if _, err := c.putTeam(p.list("alice"), renamed); err == nil || !strings.Contains(err.Error(), "--readmit robert") {
			t.Errorf("a rename: %v", err)
		}
		p.awaitLetIn("alice")
		c.applyTeam(p.list("alice"))
		c.awaitReturned()
	})
}

// makeFullTeam returns the most people, with the most keys, long names and RSA recipient keys.
func makeFullTeam(prefix string) (people []teamfile.Person) {
	for i := range candmap.MaxAllPeople {
		modulus := append([]byte{0, 0xc1}, make([]byte, 511)...)
		_, _ = rand.Read(modulus[2:]) // it never fails
		modulus[512] |= 1
		blob := ssh.Marshal(struct {
			Type string
			E, N []byte
		}{ssh.KeyAlgoRSA, []byte{1, 0, 1}, modulus})
		p := teamfile.Person{Name: fmt.Sprintf("%s%063d", prefix, i), Recipient: "ssh-rsa " + base64.StdEncoding.EncodeToString(blob)}
		for k := range 5 {
			p.Keys = append(p.Keys, teamfile.Key{SSHKey: statetest.SSHKey(5*i+k, prefix), Comment: strings.Repeat("c", state.MaxKeyComment)})
		}
		people = append(people, p)
	}
	return people
}

// TestListAtTheLimits replaces the largest list by another one.
func TestListAtTheLimits(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 2, Options{}, func(t *testing.T, c *Cluster) {
		c.applyTeam(makeFullTeam("a")...)
		people := makeFullTeam("b")
		plan, j := c.applyTeam(people...)
		stored, err := json.Marshal(j)
		if c.must(err); len(plan.People) != 2*len(people) || len(stored) > 2*state.MaxOp {
			t.Errorf("%d people change, and the job keeps %d bytes", len(plan.People), len(stored))
		}
		c.wantSameTeam(people...)
		more := teamfile.Person{Name: "more", Keys: []teamfile.Key{{SSHKey: statetest.SSHKey(1, "more")}}}
		if _, err := c.putTeam(append(people, more)...); err == nil || !strings.Contains(err.Error(), "the limit is 256") {
			t.Errorf("one more: %v", err)
		}
	})
}

// TestListRevokesPersonCertificates: when the job ends, every node lists the certificate of a person
// whom the list removes.
func TestListRevokesPersonCertificates(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		c.offer()
		c.offerToPeople(`"admin:alice", "admin:bob"`)
		alice, bob := c.equipLaptop("alice"), c.equipLaptop("bob")
		lost, kept := alice.awaitStatus(http.StatusOK), bob.awaitStatus(http.StatusOK)
		c.applyTeam(teamfile.Person{Name: "bob"})
		for _, n := range c.Nodes {
			if !n.listsSerial(lost) || n.listsSerial(kept) {
				t.Errorf("%s lists alice's: %t, bob's: %t", n.Short(), n.listsSerial(lost), n.listsSerial(kept))
			}
		}
		alice.awaitStatus(http.StatusUnauthorized)
	})
}
