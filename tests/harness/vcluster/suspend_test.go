package vcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// post sends a request to the master as root's commands do.
func (c *Cluster) post(path, body string, reply any) {
	c.t.Helper()
	m := c.Master()
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return m.dialMasterd(ctx) }}
	defer t.CloseIdleConnections()
	a, err := (&http.Client{Transport: t}).Post("http://masterd"+path, "application/json", strings.NewReader(body))
	c.must(err)
	defer a.Body.Close()
	if a.StatusCode != http.StatusOK {
		c.t.Fatalf("%s %s: status %d", path, body, a.StatusCode)
	}
	c.must(json.NewDecoder(a.Body).Decode(reply))
}

// wantVerifySays checks what the report of verify contains, and with a leading ! what it does not.
func (c *Cluster) wantVerifySays(texts ...string) {
	c.t.Helper()
	var id json.Number
	c.post("/2/verify", "{}", &id)
	n, err := id.Int64()
	c.must(err)
	report := fmt.Sprint(c.Job(n).Log)
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(report, text) == absent {
			c.t.Errorf("verify says %q: %t\n%s", text, absent, report)
		}
	}
}

// awaitReturned waits until all nodes are heard, and the entries are these.
func (c *Cluster) awaitReturned(want ...string) {
	c.t.Helper()
	c.Await(Limit, func() error {
		m, err := c.one()
		if err != nil {
			return err
		}
		var got wire.Suspended
		text, err := m.Ask("/2/suspended")
		if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
			return err
		}
		var entries []string
		for _, e := range got.Entries {
			name, _, _ := strings.Cut(e.Name, ".")
			entries = append(entries, fmt.Sprint(name, " ", e.Kind, map[bool]string{false: " in force"}[e.Suspended]))
		}
		if !slices.Equal(slices.Sorted(slices.Values(entries)), want) || len(got.Unheard) > 0 {
			return fmt.Errorf("entries %q, want %q; unheard: %v", entries, want, got.Unheard)
		}
		return nil
	})
}

func (c *Cluster) setUser(name, password string) {
	c.t.Helper()
	c.change(state.KindRAPIUser, state.RAPIUserChange{Name: name, Permission: cluster.PermissionAdmin, Hash: cluster.NewSecret([]byte(strings.Repeat(password, 20)))})
}

func (c *Cluster) forbidPromotions() {
	c.t.Helper()
	c.change(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{RAPIMayPromote: new(false)}})
}

// recoverMinority cuts a candidate off, lets the others decide, and recovers the cluster on that
// candidate. The others are still cut off then.
func (c *Cluster) recoverMinority(id age.Identity, decide func()) (left *Node) {
	c.t.Helper()
	c.Settle()
	left = c.other()
	c.Partition(left)
	decide()
	c.Pass(2 * defaultLease)
	c.goOn(left, id)
	c.Await(Limit, left.ready)
	return left
}

// healAfterRecovery waits until all nodes follow the recovered cluster.
func (c *Cluster) healAfterRecovery() {
	c.t.Helper()
	c.Heal()
	c.Await(Limit, func() error {
		for _, n := range c.Nodes {
			if v, err := n.View(); err != nil || epoch(v.Map) != 2 {
				return fmt.Errorf("%s is in the old epoch: %w", n.Short(), err)
			}
		}
		_, err := c.one()
		return err
	})
}

func (p *crowd) awaitLetIn(names ...string) {
	p.t.Helper()
	p.Await(Limit, func() error { return p.known(p.Nodes, names...) })
}

func (n *Node) wantSecret(want string) {
	n.c.t.Helper()
	if text, err := os.ReadFile(n.given("token", "secret")); string(text) != want {
		n.c.t.Errorf("%s has the secret %q, want %q: %v", n.Short(), text, want, err)
	}
}

// TestG4RecoverySuspendsWhatWasRevoked: the majority revoked every kind of access, and the
// recovery on the other side knew nothing of it.
func TestG4RecoverySuspendsWhatWasRevoked(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		p, n4 := newCrowd(c, "alice", "bob", "carl", "dora"), c.Node(4)
		p.certify("bob")
		c.setUser("old", "a")
		c.setUser("kept", "b")
		c.offer(n4)
		left := c.recoverMinority(id, func() {
			p.change(remove("bob"))
			p.change(remove("carl"))
			p.change(roles.AdminRequest{Name: "dora", From: &[]string{"192.0.2.0/24"}})
			c.change(state.KindRAPIUser, state.RAPIUserChange{Name: "old"})
			c.change(state.KindNodeChange, state.NodeChange{Node: n4.ID, DelTags: []string{"db"}})
			c.forbidPromotions()
		})
		c.healAfterRecovery()
		all := []string{"bob certificate", "bob ssh-key", "carl ssh-key", "dora from", "node4 grants", "old password", "rapi-may-promote setting in force"}
		c.awaitReturned(all...)
		p.awaitLetIn("alice", "dora")
		c.wantVerifySays("administrator bob: map", "rapi-user old: map", "--rapi-may-promote=no", "!have not been heard")
		c.Await(Limit, func() error {
			return errors.Join(left.auditedAll(`"access_suspended"`, `"op":"ssh-key"`, `"target":"person bob"`),
				left.auditedAll(`"access_returned"`, `"op":"setting"`, `"target":"cluster rapi-may-promote"`))
		})

		c.vouch(c.Nodes...)
		c.allAgain(3)
		left.Restart()
		c.awaitReturned(all...)
		c.must(errors.Join(n4.has("token", false), n4.has("web", true)))
		st, err := c.State()
		c.must(err)
		if from := st.HeadMap().Person("dora").From; !slices.Equal(from, []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}) {
			t.Errorf("dora may log in from %v", from)
		}

		p.change(remove("bob"))
		for _, name := range []string{"carl", "person:dora", "old"} {
			c.post("/2/suspended/confirm", `{"name":"`+name+`"}`, new([]wire.ReturnedAccess))
		}
		c.change(state.KindNodeChange, state.NodeChange{Node: n4.ID, DelTags: []string{"db"}})
		c.forbidPromotions()
		c.awaitReturned()
		p.awaitLetIn("alice", "carl", "dora")
		c.must(errors.Join(n4.has("token", false), n4.has("web", true)))
	})
}

// TestG4HostileMapLocksNobodyOut: the majority was hostile, and revoked everything.
func TestG4HostileMapLocksNobodyOut(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newCrowd(c, "alice", "bob")
		c.Hire("keeper")
		c.setUser("monitor", "a")
		c.offer(c.Nodes...)
		left := c.recoverMinority(id, func() {
			for _, name := range []string{"alice", "bob", "keeper"} {
				p.change(remove(name))
			}
			c.change(state.KindRAPIUser, state.RAPIUserChange{Name: "monitor"})
			c.change(state.KindGrants, state.GrantsChange{Text: "# none", Was: cluster.DigestOf([]byte(offered))})
		})
		c.must(left.Masterd().Change(t.Context(), state.KindRAPIUser, state.RAPIUserChange{
			Name: "monitor", Permission: cluster.PermissionRead, Hash: cluster.NewSecret([]byte(strings.Repeat("a", 20))),
		}, "test", rpc.NewRequestID()))
		c.healAfterRecovery()
		c.awaitReturned("alice ssh-key in force", "bob ssh-key in force", "keeper recipient-key in force", "monitor password in force",
			"node1 grants", "node2 grants", "node3 grants", "node4 grants")
		c.Pass(time.Minute)
		p.awaitLetIn("alice", "bob")
		left.wantSecret("first")
		c.wantVerifySays("no other SSH key is certain to work", "root gave or changed it", "that would change the lock keys")
		list, err := left.Ask("/2/remaining")
		c.must(err)
		for _, holder := range []string{"bob", "keeper", "monitor"} {
			if !strings.Contains(string(list), `"`+holder+`"`) {
				t.Errorf("%s is not in the remaining access: %s", holder, list)
			}
		}
	})
}

// TestG4UnprovenMapSuspendsNothing: a node has a newer map without bob, which nobody has signed.
func TestG4UnprovenMapSuspendsNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
		p := newCrowd(c, "alice", "bob")
		v, err := c.Node(4).View()
		c.must(err)
		m, err := candmap.DecodeMap(v.Map.Payload)
		c.must(err)
		m.Version, m.People = m.Version+5, m.People[:1]
		v.Map.Payload, err = m.Encode()
		c.must(err)
		c.must(atomicfile.WriteJSON(filepath.Join(c.Node(4).at.NodeDir(), "overruled-proof.json"), rpc.OverruledProof{Maps: []candmap.Envelope{v.Map}, Docs: v.Docs}))
		c.recoverMinority(id, func() {})
		c.healAfterRecovery()
		c.awaitReturned("node4 claim in force")
		p.awaitLetIn("alice", "bob")
	})
}

// restoreOnFresh powers the candidates off, and restores a backup on a new machine.
func (c *Cluster) restoreOnFresh(id age.Identity, backup []byte, withMaps bool) (done rpc.RecoverReply) {
	c.t.Helper()
	newest, err := c.Node(4).View()
	c.must(err)
	for _, n := range c.Nodes[:3] {
		n.PowerOff()
	}
	fresh := c.Machine()
	fresh.ID = cluster.NewUUID()
	req := rpc.RestoreRequest{Cluster: newest.Cluster, Node: fresh.ID, Incarnation: 1, Name: fresh.Name, SSHSetup: true, Backup: backup, IgnoreNewer: !withMaps}
	if withMaps {
		req.Maps, req.Docs = append(newest.Chain, newest.Map), newest.Docs
	}
	c.Await(Limit, func() (err error) {
		done, err = fresh.Restore(req, id)
		return err
	})
	c.Await(Limit, fresh.ready)
	return done
}

// TestG5RestoreRollsNothingBackSilently: a secret, a tag, a setting and a person have changed since the
// backup. The restore gets the newest map, or the node that has it returns later.
func TestG5RestoreRollsNothingBackSilently(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, withMaps := range []bool{true, false} {
		t.Run(fmt.Sprint("maps=", withMaps), func(t *testing.T) {
			recoverable(t, 4, Options{}, func(t *testing.T, c *Cluster, id age.Identity) {
				p, n4 := newCrowd(c, "alice"), c.Node(4)
				c.Hire("keeper")
				c.offer(n4)
				backup, err := c.Master().ClearBackup(id.(*age.X25519Identity))
				c.must(err)
				c.setSecret("second")
				c.forbidPromotions()
				p.change(remove("alice"))
				p.change(roles.AdminRequest{Name: "keeper", AddSSH: []cluster.SSHKey{p.keys["alice"]}})
				c.Settle()
				c.restoreOnFresh(id, backup, withMaps)
				c.Pass(time.Minute)
				st, err := c.State()
				c.must(err)
				if withMaps && st.Params.RAPIMayPromote || st.Admin("keeper").Recipient == "" {
					t.Errorf("RAPI may promote: %t; access: %v", st.Params.RAPIMayPromote, st.Access())
				}
				c.wantVerifySays("revocations may have been lost", "!keeper: map")
				var plan wire.GrantsPlan
				c.post("/2/grants/confirm", `{"nodes":["node4"],"dry_run":true}`, &plan)
				if len(plan.Nodes) != 1 || !slices.Contains(plan.Nodes[0].Changed, "token") || len(plan.Losses) != 1 || !strings.Contains(plan.Losses[0], "token") {
					t.Errorf("plan %+v", plan)
				}
				n4.wantSecret("second")
			})
		})
	}
}

// TestRecoveryNamesLockedVoters: the other voters are not lost, but wait to be unlocked.
func TestRecoveryNamesLockedVoters(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{}, func(t *testing.T, c *Cluster, _ age.Identity) {
		keeper := c.Hire("keeper")
		c.Lock(true)
		c.Await(Limit, c.following)
		left, lost := c.lose()
		c.Heal()
		for _, n := range lost {
			n.Start()
		}
		c.Pass(3 * defaultLease)
		defer func() { c.must(errors.Join(lost[0].Unlock(keeper), lost[1].Unlock(keeper))) }()
		c.Await(Limit, func() error {
			plan, err := left.PlanRecovery(true)
			if err == nil && len(plan.Locked) != 2 {
				err = fmt.Errorf("locked: %v", plan.Locked)
			}
			return err
		})
	})
}
