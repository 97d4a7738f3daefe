package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestFoundAndJoin follows a small cluster from its first command. The path of its folder
// has a space and 120 characters, to find paths that are cut, split, or too long for a
// socket.
func TestFoundAndJoin(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := small(t)
	if n := len(w.Dir()); n < 120 || !strings.Contains(w.Dir(), " ") {
		t.Fatalf("the directory %q has %d characters", w.Dir(), n)
	}
	var short shortString
	for _, step := range []struct {
		name string
		do   func(*world)
	}{
		{"BeforeInit", beforeInit},
		{"Init", initOnce},
		{"ShortString", short.issue},
		{"JoinErrors", joinErrors},
		{"JoinBindsTheString", joinBinds},
		{"NobodyToAsk", nobodyToAsk},
		{"ExitCodes", exitCodes},
		{"SSHReachOfMaster", reachOfMaster},
		{"RemoveAndReturn", removeAndReturn},
		{"InTheEnd", (*world).VerifyCluster},
		{"ExpiredString", short.joinTooLate},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.do(small(t)) }) {
			t.Fatalf("%s failed, and what follows builds on it", step.name)
		}
	}
}

// shortString is a join token with the shortest life, which passes during other steps.
type shortString struct {
	token   string
	expired time.Time
}

func (s *shortString) issue(w *world) {
	s.token = w.token("node9.example", "--ttl", "1m")
	s.expired = time.Now().Add(62 * time.Second)
}

func (s *shortString) joinTooLate(w *world) {
	time.Sleep(time.Until(s.expired))                      // why-sleep: the string must be past its end
	other := w.ListOthers("node1", w.FindMaster())[0].Name // the string knows node1 alone
	w.admin(0, "gnt-node", "remove", other)
	w.expect(0, "", other, "", "noded", "leave", "--yes")
	w.expect(1, "expired", other, s.token, "noded", "join", "-")
}

// expect runs a command, and checks its exit code and that its output contains the words.
func (w *world) expect(code int, words, node, input string, args ...string) kit.Run {
	w.T.Helper()
	r, err := w.Feed(w.Ctx, node, input, args...)
	w.Check(err)
	if err := r.Want(code); err != nil {
		w.T.Error(err)
	}
	if said := r.Stdout + r.Stderr; !strings.Contains(said, words) {
		w.T.Errorf("%s: said %q, want something with %q", strings.Join(args, " "), said, words)
	}
	return r
}

func beforeInit(w *world) {
	w.expect(5, "Cluster not initialized", "node1", "", "gnt-node", "list")
	w.expect(5, "Cluster not initialized", "node1", "", "gnt-cluster", "getmaster")
	w.expect(5, "Cluster not initialized", "node1", "", "gnt-node", "modify", "-C", "yes", "node2")
	w.expect(5, "no cluster", "node1", "", "noded", "leave", "--yes")
	w.expect(13, "--yes", "node1", "", "noded", "leave")
}

func initOnce(w *world) {
	first := w.FindNode("node1")
	args := []string{"gnt-cluster", "init", lab.ClusterName, "--node-name", first.Name, "--address", first.Address, "--map-lease", "6s", "--candidate-pool-size", "3", "--ssh-reach", "master"}
	w.expect(1, "--no-recovery-key", "node1", "", args...)
	args = append(args, "--no-recovery-key")
	w.expect(0, "", "node1", "", args...)
	before := w.readMap()
	w.expect(1, "already", "node1", "", args...)
	if after := w.readMap(); after.Hash != before.Hash {
		w.T.Error("a second init changed the map")
	}
	r := w.expect(0, first.Name, "node1", "", "gnt-cluster", "getmaster")
	if strings.TrimSpace(r.Stdout) != first.Name {
		w.T.Errorf("master: %q", r.Stdout)
	}
}

// token makes a join token.
func (w *world) token(args ...string) string {
	w.T.Helper()
	r := w.admin(0, append([]string{"gnt-node", "add"}, args...)...)
	token := strings.TrimSuffix(r.Stdout, "\n")
	if !strings.HasPrefix(token, "rk1.") || strings.ContainsAny(token, " \n") {
		w.T.Fatalf("gnt-node add prints more than the string: %q", r.Stdout)
	}
	return token
}

// revokeTokens revokes the join tokens of a node.
func (w *world) revokeTokens(name string) {
	w.T.Helper()
	var list []struct {
		ID   cluster.UUID `json:"id"`
		Name string       `json:"name"`
	}
	w.Check(json.Unmarshal([]byte(w.admin(0, "gnt-node", "tokens", "list", "--json").Stdout), &list))
	for _, r := range list {
		if r.Name == name {
			w.admin(0, "gnt-node", "tokens", "revoke", r.ID.String())
		}
	}
}

// altered returns the join token with changed fields.
func (w *world) altered(token string, alter func(*pki.TokenFields)) string {
	w.T.Helper()
	parsed, err := pki.ParseToken(token)
	w.Check(err)
	f := parsed.Fields()
	alter(&f)
	other, err := pki.NewToken(f)
	w.Check(err)
	return other.Encode()
}

func joinErrors(w *world) {
	good := w.token("node2.example")
	revoked := w.token("node8.example")
	w.revokeTokens("node8.example")
	typo := []byte(good)
	if i := len(typo) / 2; typo[i] == 'A' {
		typo[i] = 'B'
	} else {
		typo[i] = 'A'
	}
	for _, tc := range []struct{ name, token, words string }{
		{"nothing", "", ""},
		{"mistyped", string(typo), "checksum"},
		{"half of it", good[:len(good)/2], ""},
		{"revoked", revoked, "revoked"},
		{"unknown", w.altered(good, func(f *pki.TokenFields) { f.Record = cluster.NewUUID() }), "does not know"},
		{"another name", w.altered(good, func(f *pki.TokenFields) { f.Name = "node7.example" }), "node2.example"},
		{"another seed", w.altered(good, func(f *pki.TokenFields) { f.Seed = cluster.NewSecret(bytes.Repeat([]byte{7}, 32)) }), ""},
		{"another cluster's map", w.altered(good, func(f *pki.TokenFields) { f.MapPin[0] ^= 1 }), ""},
		{"another place", w.token("node2.example", "--address", "127.77.0.99"), "127.77.0.99"},
	} {
		r, err := w.Feed(w.Ctx, "node2", tc.token, "noded", "join", "-")
		w.Check(err)
		if r.Code == 0 || !strings.Contains(r.Stderr, tc.words) {
			w.T.Errorf("join with %s: exit code %d, said %q, want something with %q", tc.name, r.Code, r.Stderr, tc.words)
		}
		if tc.token != "" && strings.Contains(r.Stderr+r.Stdout, tc.token) {
			w.T.Errorf("join with %s: the answer repeats the string", tc.name)
		}
	}
	if m := w.readMap(); len(m.Nodes) != 1 {
		w.T.Errorf("%d nodes after failed joins", len(m.Nodes))
	}
	w.expect(1, "other users can see a join token on the command line", "node2", "", "noded", "join", good)
	w.expect(1, "already", "node1", "", "gnt-node", "add", "node1.example")
}

func joinBinds(w *world) {
	token := w.token("node2.example")
	w.expect(0, "is now a node", "node2", token, "noded", "join", "-")
	w.expect(0, "is now a node", "node2", token, "noded", "join", "-") // the first answer may have been lost
	r := w.expect(1, "has joined with this join token", "node3", token, "noded", "join", "-")
	// The hint is a command that works as it stands there, for a node2 that was set up again.
	again := strings.Fields(regexp.MustCompile(`gnt-node add --readd [a-z0-9.]*[a-z]`).FindString(r.Stderr))
	token = w.expect(0, "rk1.", "node1", "", again...).Stdout
	w.expect(0, "", "node2", "", "noded", "leave", "--yes")
	w.expect(0, "is now a node", "node2", token, "noded", "join", "-")
	w.WaitUntilIdle()
}

func nobodyToAsk(w *world) {
	token := w.token("node3.example")
	w.Check(w.Stop(w.Ctx, "node1"))
	w.Check(w.Stop(w.Ctx, "node2"))
	w.expect(1, "reach", "node3", token, "noded", "join", "-")
	w.startAll()
	w.FindMaster()
	w.WaitUntil("the same string works", func(ctx context.Context) error {
		r, err := w.Feed(ctx, "node3", token, "noded", "join", "-")
		if err == nil {
			err = r.Want(0)
		}
		return err
	})
	w.WaitUntil("all three nodes vote", func(context.Context) error { // jobs promote them after their joins
		if n := w.readMap().Voters(); n != 3 {
			return fmt.Errorf("%d vote", n)
		}
		return nil
	})
	w.WaitUntilIdle()
}

func exitCodes(w *world) {
	master := w.FindMaster()
	r := w.expect(14, "nosuchfield", "node1", "", "gnt-node", "list", "-o", "nosuchfield")
	_ = r
	for _, n := range w.ListOthers(master) {
		w.WaitUntil(n.Name+" knows the master", func(ctx context.Context) error {
			r, err := w.Sh(ctx, n.Name, "gnt-node", "modify", "-D", "yes", "node3")
			if err == nil {
				err = r.Want(11)
			}
			return err
		})
		w.expect(11, master, n.Name, "", "gnt-node", "modify", "-D", "yes", "node3")
	}
	w.expect(1, "at least one", master, "", "gnt-node", "modify", "node3")
	w.expect(1, "nosuch", master, "", "gnt-node", "modify", "-C", "yes", "nosuch.example")
}

func removeAndReturn(w *world) {
	n := w.ListOthers("node1", w.FindMaster())[0]
	// After the restart of a voter, raft pauses for seconds before it sends it the log again.
	w.WaitUntil("the other voters are a majority", func(context.Context) error {
		r, err := w.tryAdmin("gnt-node", "remove", "--dry-run", n.Name)
		if err == nil {
			err = r.Want(0)
		}
		return err
	})
	w.admin(0, "gnt-node", "remove", n.Name)
	w.WaitUntil(n.Name+" has destroyed its keys", func(context.Context) error { return left(n) })
	w.expect(1, "already", n.Name, w.token(n.Name), "noded", "join", "-")
	w.expect(0, "removed", n.Name, "", "noded", "status")
	w.expect(0, "", n.Name, "", "noded", "leave", "--yes")
	if l, err := kit.Steal(n); err == nil {
		w.T.Errorf("after leaving there is still node %s", l.ID)
	}
	w.expect(0, "is now a node", n.Name, w.token(n.Name), "noded", "join", "-")
	w.WaitUntilIdle()
	if m := w.readMap(); len(m.Nodes) != 3 {
		w.T.Errorf("%d nodes after the return", len(m.Nodes))
	}
}

// TestG4RemovedNodeIsRefused: all keys and certificates of a removed node are refused. It
// can return only with a new admission.
func TestG4RemovedNodeIsRefused(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node5")
	w.WaitUntilIdle()
	before := w.rob("node5")
	key := filepath.Join(t.TempDir(), "stolen")
	w.Check(os.WriteFile(key, before.SSHKey, 0o600))
	w.admin(0, "gnt-node", "remove", "node5")
	gone := func() {
		t.Helper()
		for _, n := range w.ListOthers("node5") {
			w.refused(before.Caller(before.Member), w.Noded(n), "/v1/map?from=0.0", "not_in_roster", "not_in_map")
			w.refused(before.Caller(before.Candidate), w.Noded(n), "/v1/state", "not_in_roster", "not_in_map")
		}
		if err := kit.ShutOut(w.LoginWith(w.Ctx, key, w.FindNode("node5"), w.FindNode("node1"))); err != nil {
			t.Errorf("the removed node's SSH key: %v", err)
		}
	}
	gone()
	w.expect(0, "", "node5", "", "noded", "leave", "--yes")
	w.expect(0, "is now a node", "node5", w.token("node5.example"), "noded", "join", "-")
	w.WaitUntilIdle()
	gone()
	w.VerifyCluster()
}
