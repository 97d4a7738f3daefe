package history

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	_ "rolekey/tests/harness/seeded"
)

// logChange writes the events of c to a real log, with the longest members that a line can have, and returns
// the lines. It fails if a line is cut.
func logChange(t *testing.T, fail rapid.TB, c ops.Commit, caller audit.Caller) (lines []audit.Line) {
	events, err := BuildEvents(c, caller)
	if err != nil {
		fail.Fatal(err)
	}

	path := filepath.Join(t.TempDir(), "log")
	defer os.Remove(path)
	version := func() cluster.Version { return cluster.Version{Epoch: 1 << 53, Version: 1 << 53} }
	log := audit.New(audit.Config{Path: path, Daemon: "masterd"}).With(func() string { return makeName(0, 253) }, version)
	stop := log.Start(t.Context(), "test")
	for _, e := range events {
		e.Epoch, e.Index = 1<<63, 1<<63
		e.Follows = &audit.Link{Index: 1 << 63, Time: time.Now()}
		_ = log.AwaitRoom(t.Context())
		log.Write(e)
	}
	_ = log.Flush(t.Context())
	stop()

	text, _ := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		var l audit.Line
		if err := json.Unmarshal([]byte(line), &l); err != nil || l.Cut {
			fail.Fatalf("%s: a line is cut (%v): %.600s", c.Kind, err, line)
		}
		if l.Index != 0 {
			lines = append(lines, l)
		}
	}
	if len(lines) != len(events) {
		fail.Fatalf("%s: %d lines, want %d", c.Kind, len(lines), len(events))
	}
	return lines
}

func makeName(i, size int) string { return fmt.Sprintf("n%0*d", size-1, i) }

// makeNames returns n names of the given size, with the numbers from first on.
func makeNames(prefix string, first, n, size int) (list []string) {
	for i := range n {
		list = append(list, prefix+makeName(first+i, size))
	}
	return list
}

// largeChange is a command, with the items that its events must have.
type largeChange struct {
	ops.Commit
	items []string
}

// chooser returns a number from 1 to limit.
type chooser func(limit int) int

// makeNodes returns a state with n nodes that have the longest names.
func makeNodes(n int) (s *state.State, ids []cluster.NodeID, names []string) {
	s = state.New()
	names = makeNames("", 0, n, 253)
	for i, name := range names {
		ids = append(ids, statetest.ID(i+1))
		s.Nodes[ids[i]] = &state.Node{UUID: ids[i], Name: cluster.Name(name)}
	}
	return s, ids, names
}

// largeChanges has a generator for each kind of command whose events have lists.
var largeChanges = map[string]func(chooser) largeChange{
	state.KindGrants: func(choose chooser) (c largeChange) {
		prefix := []string{grants.ToAdmin, "node:"}[choose(2)-1]
		size := map[string]int{grants.ToAdmin: 64, "node:": 253}[prefix]
		makeState := func(first int) *state.State {
			g := grants.Grant{
				Name:   makeName(0, grants.MaxNameLength),
				To:     makeNames(prefix, first, choose(grants.MaxSelectors), size),
				Reload: makeName(first, 255),
				Certificate: &grants.Certificate{
					Names:         makeNames("", first, choose(grants.MaxNames), 253),
					Organizations: makeNames(strings.Repeat("<", 60), first, choose(grants.MaxOrganizations), 4),
				},
			}
			c.items = slices.Concat(c.items, g.To, g.Certificate.Names, g.Certificate.Organizations, []string{g.Reload})
			return &state.State{Grants: &state.Grants{Config: grants.Config{Grants: []grants.Grant{g}}}}
		}
		c.Commit = ops.Commit{Before: makeState(0), After: makeState(100), Body: state.GrantsChange{}}
		return c
	},
	state.KindClusterChange: func(choose chooser) largeChange {
		was, is := makeNames("a", 0, choose(state.MaxTags), 127), makeNames("b", 0, choose(state.MaxTags), 127)
		before, after := &state.State{Cluster: state.Cluster{Tags: was}}, &state.State{Cluster: state.Cluster{Tags: is}}
		return largeChange{ops.Commit{Before: before, After: after, Body: state.ClusterChange{}}, slices.Concat(was, is)}
	},
	state.KindNodeRemove: func(choose chooser) largeChange {
		s, ids, _ := makeNodes(1)
		s.Nodes[ids[0]].Tags = makeNames("", 0, choose(state.MaxTags), cluster.MaxTag)
		return largeChange{ops.Commit{Before: s, After: state.New(), Body: state.NodeRemove{Node: ids[0]}}, s.Nodes[ids[0]].Tags}
	},
	state.KindAdmin: func(choose chooser) largeChange {
		before, ids, _ := makeNodes(choose(state.MaxNodes))
		after := *before
		tags := makeNames("", 0, choose(state.MaxScopeTags), cluster.MaxTag)
		before.Admins = []state.Admin{{Name: "dana", Scope: &state.Scope{Tags: tags}}}
		after.Admins = []state.Admin{{Name: "dana", Scope: &state.Scope{Nodes: ids}}}
		c := ops.Commit{Before: before, After: &after, Body: state.AdminChange{Name: "dana"}}
		return largeChange{c, slices.Concat(before.ListSelectors(before.Admins[0].Scope), after.ListSelectors(after.Admins[0].Scope))}
	},
	state.KindGrantsConfirm: func(choose chooser) largeChange {
		s, ids, names := makeNodes(choose(state.MaxNodes))
		return largeChange{ops.Commit{Before: s, After: s, Body: state.GrantsConfirm{Nodes: ids}}, names}
	},
	state.KindOverruled: func(choose chooser) largeChange {
		s, ids, names := makeNodes(choose(state.MaxNodes))
		return largeChange{ops.Commit{Before: s, After: s, Body: state.OverruledReport{Heard: ids}}, names}
	},
	state.KindRestartOverride: func(choose chooser) largeChange {
		s, ids, names := makeNodes(choose(state.MaxNodes))
		body := state.RestartOverrideChange{Unit: makeName(0, 255), Override: state.RestartOverride{Ignored: ids}}
		return largeChange{ops.Commit{Before: s, After: s, Body: body}, names}
	},
	state.KindGanetiRoles: func(choose chooser) largeChange {
		s, _, names := makeNodes(choose(state.MaxNodes))
		for _, n := range s.Nodes {
			n.Ganeti.Role = "regular"
		}
		return largeChange{ops.Commit{Before: state.New(), After: s, Body: state.GanetiRoles{}}, names}
	},
	state.KindNarrowedRevoke: func(choose chooser) (c largeChange) {
		s, ids, names := makeNodes(choose(state.MaxNodes))
		grant := makeName(0, choose(grants.MaxNameLength))
		var body state.NarrowedRevoke
		for i, id := range ids {
			body.Services = append(body.Services, state.ServiceIssue{Node: id, Grant: grant})
			c.items = append(c.items, grant+" on "+names[i])
		}
		c.Commit = ops.Commit{Before: s, After: s, Body: body}
		return c
	},
	state.KindRemainingDismiss: func(choose chooser) largeChange {
		n := choose(1000)
		body := state.RemainingDismiss{IDs: makeNames("", 0, n, 12), Entries: makeNames("text", 0, n, choose(1020))}
		return largeChange{ops.Commit{Before: state.New(), After: state.New(), Body: body}, slices.Concat(body.IDs, body.Entries)}
	},
	state.KindJobSubmit: func(choose chooser) largeChange {
		summary := makeNames(strings.Repeat("<", state.MaxLongSummary-4), 0, choose(state.MaxOps), 4)
		return largeChange{ops.Commit{Before: state.New(), After: state.New(), Body: state.JobSubmit{Summary: summary}}, summary}
	},
}

// checkWhole checks that the log has each item of a change of the given kind.
func checkWhole(t *testing.T, fail rapid.TB, kind string, choose chooser) {
	c := largeChanges[kind](choose)
	c.Kind = kind
	caller := audit.Caller{
		Actor:     makeName(0, state.MaxActor),
		Person:    makeName(0, state.MaxActor),
		Remote:    makeName(0, state.MaxActor),
		RequestID: makeName(0, state.MaxRequestID),
		Reason:    strings.Repeat("\x01", choose(state.MaxReason)),
	}

	logged := map[string]bool{}
	for _, l := range logChange(t, fail, c.Commit, caller) {
		collectItems(logged, audit.Values{"": l.Target}, l.Before, l.After)
	}
	for _, item := range c.items {
		if !logged[item] {
			fail.Fatalf("%s: the log lacks %s", kind, item)
		}
	}
}

func TestLargestChangesAreNotCut(t *testing.T) {
	for kind := range largeChanges {
		checkWhole(t, t, kind, func(limit int) int { return limit })
	}
}

func TestNoChangeIsCut(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		kind := rapid.SampledFrom(slices.Sorted(maps.Keys(largeChanges))).Draw(rt, "kind")
		checkWhole(t, rt, kind, func(limit int) int { return rapid.IntRange(1, min(limit, 300)).Draw(rt, "size") })
	})
}

// collectItems adds the names of the values and the items of their lists to the set.
func collectItems(set map[string]bool, all ...audit.Values) {
	for _, values := range all {
		for name, value := range values {
			set[name] = true
			items, _ := parseList(value)
			for _, item := range items {
				set[strings.TrimSpace(item)] = true
			}
		}
	}
}

func TestGrantsAreLoggedAsDifferences(t *testing.T) {
	makeState := func(authorities []string, list ...grants.Grant) *state.State {
		return &state.State{Grants: &state.Grants{Config: grants.Config{Authorities: authorities, Grants: list}}}
	}
	kubectl := func(organization string, to ...string) grants.Grant {
		return grants.Grant{Name: "kubectl", To: to, Certificate: &grants.Certificate{Seconds: 60, Organizations: []string{organization}}}
	}
	token := grants.Grant{Name: "token", To: []string{"all"}, Secret: "a"}
	before := makeState(nil, kubectl("dev", "admin:anna"), token)

	for want, after := range map[string]*state.State{
		`|map[]|map[]`: before,
		`kubectl|map[]|map[to_added:["admin:zoe"]]`: makeState(nil, kubectl("dev", "admin:anna", "admin:zoe"), token),
		`kubectl|map[organizations_removed:["dev"]]|map[organizations_added:["system:masters"] people:["admin:anna"]]`: makeState(
			nil, kubectl("system:masters", "admin:anna"), token),
		`|map[]|map[authorities_added:["db"]] token|map[secret:a to_removed:["all"]]|map[grant:removed]`: makeState(
			[]string{"db"}, kubectl("dev", "admin:anna")),
		`web|map[]|map[file:f grant:added to_added:["tag:web"]]`: makeState(
			nil, kubectl("dev", "admin:anna"), token, grants.Grant{Name: "web", To: []string{"tag:web"}, File: "f"}),
	} {
		var got []string
		for _, e := range describeCommand(ops.Commit{Before: before, After: after, Kind: state.KindGrants, Body: state.GrantsChange{}}) {
			got = append(got, fmt.Sprintf("%s|%v|%v", e.Target, e.Before, e.After))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// TestEachPartNamesThePeople checks that a search for a person finds all parts of a split change to their grant.
func TestEachPartNamesThePeople(t *testing.T) {
	to := makeNames(grants.ToAdmin, 0, grants.MaxSelectors, 64)
	makeState := func(first int) *state.State {
		g := grants.Grant{Name: "g", To: to, Certificate: &grants.Certificate{Names: makeNames("", first, grants.MaxNames, 253)}}
		return &state.State{Grants: &state.Grants{Config: grants.Config{Grants: []grants.Grant{g}}}}
	}

	c := ops.Commit{Before: makeState(0), After: makeState(100), Kind: state.KindGrants, Body: state.GrantsChange{}}
	lines := logChange(t, t, c, audit.Caller{})
	lacksPeople := func(l audit.Line) bool { return l.After["people"] != ops.FormatList(to) }
	if len(lines) < 2 || slices.ContainsFunc(lines, lacksPeople) {
		t.Errorf("got %d lines, want several that all name the people", len(lines))
	}
}

// TestLogHoldsNoSecrets applies commands with secrets as a candidate does, and searches its log for them.
func TestLogHoldsNoSecrets(t *testing.T) {
	const hash, value = "$2a$10$SECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRETSECRE", "SECRET-of-a-service"
	salted := append(make([]byte, grants.SaltSize), value...)
	gossip := []byte("SECRET-of-gossip-SECRET-the-next")

	runReplica(t, state.LevelHistory, func(r *replica) {
		r.commit(state.KindRAPIUser, state.RAPIUserChange{Name: "ops", Permission: cluster.PermissionRead, Hash: cluster.NewSecret([]byte(hash))})
		r.commit(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "a", Content: cluster.NewSecret(salted)})
		r.commit(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueFile, Name: "b", Content: cluster.NewSecret(salted)})
		r.commit(state.KindGossipChange, state.GossipChange{Key: cluster.NewSecret(gossip)})
		r.want("1<0 2<1 3<2 4<3 5<4")

		text, err := os.ReadFile(r.at.MasterdAudit())
		r.must(err)
		for _, c := range r.entries {
			text = fmt.Appendf(text, "%+v %+v", c, c.DescribeBody())
		}
		for _, secret := range [][]byte{[]byte("SECRET"), []byte(hash), salted, gossip, statetest.CAKey} {
			if s := string(text); strings.Contains(s, string(secret)) || strings.Contains(s, base64.StdEncoding.EncodeToString(secret)) {
				t.Errorf("the log has the secret %q:\n%s", secret, text)
			}
		}
		if l := r.readLines()[2]; l.Target != "secret a" || l.After["digest"] == "" {
			t.Errorf("got %+v, want the secret's name and digest", l)
		}
	})
}
