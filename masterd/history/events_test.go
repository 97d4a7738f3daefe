package history

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// buildFirst returns the first event of c. ok is false if c has none.
func buildFirst(t *testing.T, c ops.Commit) (e audit.Event, ok bool) {
	t.Helper()
	list, err := BuildEvents(c, audit.Caller{})
	if err != nil {
		t.Fatal(err)
	}
	if len(list) == 0 {
		return e, false
	}
	return list[0], true
}

// TestCommittedEvents checks what the audit says of commands.
func TestCommittedEvents(t *testing.T) {
	n := &state.Node{UUID: cluster.NewUUID(), Name: "node2.example.com", Flags: cluster.Flags{MasterCandidate: true, MasterCapable: true}, Voter: true}
	demoted := *n
	demoted.Flags.MasterCandidate, demoted.Voter = false, false
	before := &state.State{Nodes: map[cluster.NodeID]*state.Node{n.UUID: n}, Jobs: map[int64]*state.Job{7: {ID: 7, Summary: []string{"NODE_REMOVE(x)"}}}}
	after := &state.State{Nodes: map[cluster.NodeID]*state.Node{n.UUID: &demoted}}
	none := &state.State{}
	scoped := func(tags ...string) *state.State {
		return &state.State{Admins: []state.Admin{{Name: "dana", Scope: &state.Scope{Tags: tags}}}}
	}
	for name, c := range map[string]struct {
		in      ops.Commit
		want    audit.Event
		silent  bool
		was, is audit.Values
	}{
		"demotion": {
			in:   ops.Commit{Before: before, After: after, Kind: state.KindNodeChange, Body: state.NodeChange{Node: n.UUID}},
			want: audit.Event{Act: audit.ChangeCommitted, Op: "node-change", Target: "node2.example.com"},
			was:  audit.Values{"role": "master-candidate", "master_candidate": "true", "voter": "true"},
			is:   audit.Values{"role": "regular", "master_candidate": "false", "voter": "false"},
		},
		"removal": {
			in:   ops.Commit{Before: before, After: none, Kind: state.KindNodeRemove, Body: state.NodeRemove{Node: n.UUID}},
			want: audit.Event{Act: audit.ChangeCommitted, Op: "node-remove", Target: "node2.example.com"},
			was:  audit.Values{"role": "master-candidate", "name": "node2.example.com"},
		},
		"scope": {
			in:   ops.Commit{Before: scoped("db"), After: scoped("db", "web"), Kind: state.KindAdmin, Body: state.AdminChange{Name: "dana"}},
			want: audit.Event{Act: audit.ChangeCommitted, Op: "admin", Target: "dana"},
			was:  audit.Values{"on": "tag:db"}, is: audit.Values{"on": "tag:db,tag:web"},
		},
		"voters": {
			in:   ops.Commit{Before: before, After: after, Kind: state.KindSetVoters, Body: state.SetVoters{}},
			want: audit.Event{Act: audit.ChangeCommitted, Op: "set-voters"},
			was:  audit.Values{"voters": "node2.example.com"}, is: audit.Values{"voters": ""},
		},
		"submitted": {
			in:   ops.Commit{Before: before, After: after, Body: state.JobSubmit{Summary: []string{"A", "B"}}, Result: state.Result{JobID: 8}},
			want: audit.Event{Act: audit.JobSubmitted, Op: "A,B", Target: "job 8"},
		},
		"ended": {
			in:   ops.Commit{Before: before, After: after, Body: state.JobUpdate{ID: 7, Status: state.JobError}},
			want: audit.Event{Act: audit.JobEnded, Outcome: audit.Failed, Op: "NODE_REMOVE(x)", Target: "job 7"},
		},
		"canceled": {
			in:   ops.Commit{Before: before, After: after, Body: state.JobUpdate{ID: 7, Status: state.JobCanceled}},
			want: audit.Event{Act: audit.JobCanceled, Op: "NODE_REMOVE(x)", Target: "job 7"},
		},
		"progress": {in: ops.Commit{Before: before, After: after, Body: state.JobUpdate{ID: 7}}, silent: true},
	} {
		e, ok := buildFirst(t, c.in)
		if ok == c.silent {
			t.Errorf("%s: written %v", name, ok)
		}
		if ok && (e.Act != c.want.Act || e.Outcome != c.want.Outcome || e.Op != c.want.Op || e.Target != c.want.Target) {
			t.Errorf("%s: %+v", name, e)
		}
		for k, v := range c.was {
			if e.Before[k] != v {
				t.Errorf("%s: before %v", name, e.Before)
			}
		}
		for k, v := range c.is {
			if e.After[k] != v || e.After["name"] != "" {
				t.Errorf("%s: after %v", name, e.After)
			}
		}
	}
}

// The commands that hold secrets show none of them.
func TestCommittedEventsHoldNoSecrets(t *testing.T) {
	l := statetest.New(t)
	e, _ := buildFirst(t, ops.Commit{Before: l.S, After: l.S, Kind: state.KindGossipChange, Body: state.GossipChange{Key: cluster.NewSecret([]byte("gossip secret"))}})
	if len(e.Before)+len(e.After) != 0 || e.Target != "" {
		t.Errorf("a change of the gossip key shows %+v", e)
	}
}

// TestGrantsInAudit: the log says which grants changed, and nothing about the content of secrets.
func TestGrantsInAudit(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	event := func(kind string, body any) audit.Event {
		t.Helper()
		before := l.S
		l.Do(kind, body)
		e, _ := buildFirst(t, ops.Commit{Before: before, After: l.S, Kind: kind, Body: body})
		if text, err := json.Marshal(e); err != nil || strings.Contains(string(text), "hunter2") || strings.Contains(string(text), "aHVudGVyM") {
			t.Errorf("%v: %s", err, text)
		}
		return e
	}
	config := grants.Config{Grants: []grants.Grant{{Name: "token", To: []string{"all"}, Secret: "a"}}}
	e := event(state.KindGrants, state.GrantsChange{Text: "text", Config: config, Was: cluster.DigestOf(nil)})
	if e.Op != "grants" || e.Target != "token" || e.After["secret"] != "a" || len(e.Before) > 0 {
		t.Errorf("%+v", e)
	}
	secret := cluster.NewSecret(append(make([]byte, grants.SaltSize), "hunter2"...))
	if e = event(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "a", Content: secret}); e.Target != "secret a" || e.After["digest"] == "" {
		t.Errorf("%+v", e)
	}
	if e = event(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{statetest.ID(1)}}); e.Target != "node1.lab.test" {
		t.Errorf("%+v", e)
	}
}

// TestEveryOperationIsAudited walks the table: the command of each operation gets the line that
// it declares.
func TestEveryOperationIsAudited(t *testing.T) {
	s := statetest.New(t).S
	var withoutCommand []string
	for _, id := range slices.Sorted(maps.Keys(ops.Table)) {
		op := ops.Table[id]
		c, wantOp := ops.Commit{Before: s, After: s, Kind: op.Kind}, op.Kind
		switch op.Kind {
		case "":
			withoutCommand = append(withoutCommand, op.ID+":"+string(op.Act))
			continue
		case state.KindJobSubmit:
			wantOp = opcode.Summary(op.ID, "")
			c.Body = state.JobSubmit{Summary: []string{wantOp}}
		case state.KindJobUpdate:
			c.Body, wantOp = state.JobUpdate{ID: 1, Status: state.JobCanceled}, ""
		}
		if e, ok := buildFirst(t, c); !ok || e.Act == "" || e.Act != op.Act || e.Op != wantOp {
			t.Errorf("%s declares %s, and its line is %+v, written: %v", op.ID, op.Act, e, ok)
		}
	}
	// The daemon writes the line of a failover itself.
	if want := []string{"LOCK_PROOF:", "MASTER_FAILOVER:failover"}; !slices.Equal(withoutCommand, want) {
		t.Errorf("these operations commit no command, so the leader does not audit them: %v, want %v", withoutCommand, want)
	}
}

func TestUsesOfRevokedKeysAreLoggedOnce(t *testing.T) {
	uses := state.NewUses{Node: statetest.ID(1), NodeUses: remaining.NodeUses{
		Name:     statetest.Name(1),
		Position: remaining.Position{Boot: "b", At: 1},
		Uses:     []remaining.Use{{ID: "a", LastID: "a", Holder: remaining.Holder{Kind: remaining.Person, Name: "frank"}}},
	}}

	runReplica(t, state.LevelHistory, func(r *replica) {
		r.commit(state.KindRevocationsConfirm, state.RevocationsConfirm{})
		for range 2 {
			r.commit(state.KindRevocationsConfirm, state.RevocationsConfirm{Uses: []state.NewUses{uses}})
		}
		r.want("1<0 3<1")
		if l := r.readLines()[1]; l.Act != audit.RevokedKeyUsed || l.Person != "frank" || l.Target != "node1.lab.test" {
			t.Errorf("got %+v, want frank's use of a key on node1", l)
		}
	})
}

func TestCertificatesAreLoggedWithTheirCommand(t *testing.T) {
	s, n := statetest.New(t).S, statetest.ID(1)
	body := state.GrantIssue{Node: n, Number: 3, Grants: []string{"web"}}
	c := ops.Commit{Before: s, After: s, Kind: state.KindGrantIssue, Body: body}
	if list := describeCommand(c); len(list) != 1 {
		t.Errorf("a failed command has the events %+v, want only its own", list)
	}

	c.Result.Node = n
	want := grants.SerialOf(n, s.Node(n).Incarnation, 3, "web").String()
	if list, _ := BuildEvents(c, audit.Caller{}); len(list) != 2 || list[1].After["web"] != want || list[1].PeerNode != n {
		t.Errorf("got %+v, want a second event with the serial number %s", list, want)
	}
}
