package state_test

import (
	"bytes"
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// exampleGrants gives postgres to nodes with the tag db, and token to everybody.
var exampleGrants = grants.Config{
	Authorities: []string{"services"},
	Grants: []grants.Grant{
		{Name: "postgres", To: []string{"tag:db"}, Certificate: &grants.Certificate{Authority: "services", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600}},
		{Name: "token", To: []string{grants.ToAll}, Secret: "token"},
	},
}

// granting returns a cluster of three nodes with exampleGrants.
func granting(t *testing.T) *statetest.Lab {
	t.Helper()
	l := statetest.New(t)
	l.Add(2)
	l.Add(3)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	describe(l, exampleGrants)
	return l
}

func describe(l *statetest.Lab, c grants.Config) {
	change := state.GrantsChange{Text: "text", Config: c, Was: cluster.DigestOf([]byte(l.S.GrantsText()))}
	for _, name := range c.Authorities {
		change.New = append(change.New, state.NewRoot{Authority: name, Cert: []byte("cert of " + name), Key: cluster.NewSecret([]byte("key of " + name))})
	}
	l.Do(state.KindGrants, change)
}

func gets(l *statetest.Lab, i int) (names []string) {
	for _, item := range l.S.GrantsOf(statetest.ID(i)).Items {
		names = append(names, item.Name)
	}
	return names
}

// issue records that a node got certificates.
func issue(l *statetest.Lab, i int) {
	n := l.S.Node(statetest.ID(i))
	l.Do(state.KindGrantIssue, state.GrantIssue{Node: n.UUID, Number: n.NextIssue(), Until: l.Now.Add(time.Hour), List: l.S.GrantsOf(n.UUID).Digest()})
}

// TestG5GrantFollowsTag: a node that loses a grant has its certificates revoked in the same
// entry of the log.
func TestG5GrantFollowsTag(t *testing.T) {
	l := granting(t)
	if got := gets(l, 2); !slices.Equal(got, []string{"token"}) {
		t.Fatalf("without the tag: %q", got)
	}
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
	if got := gets(l, 2); !slices.Equal(got, []string{"postgres", "token"}) {
		t.Fatalf("with the tag: %q", got)
	}
	version, trust := l.S.Head().Version, l.S.Roster().Settings().Grants
	issue(l, 2)
	if l.S.Head().Version != version {
		t.Error("an issue made a new map")
	}
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), DelTags: []string{"db"}})
	want := grants.SerialOf(statetest.ID(2), 1, 1, "postgres")
	if revoked := l.S.Grants.Trust().Authorities[0].Revoked.Serials; !slices.Equal(revoked, []grants.Serial{want}) {
		t.Errorf("revoked: %v, want %v", revoked, want)
	}
	if l.S.Roster().Settings().Grants == trust {
		t.Error("the roster does not tell that certificates were revoked")
	}
	if l.S.Roster().Node(statetest.ID(2)).Grants != l.S.GrantsOf(statetest.ID(2)).Digest() {
		t.Error("the roster names another list")
	}
}

// TestG5RootConfirmsTagByAddingIt: a tag that came over the remote API gives no grant until
// root adds it, too.
func TestG5RootConfirmsTagByAddingIt(t *testing.T) {
	l := granting(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(`{"OP_ID":"X","rapi":true}`)}, Summary: []string{"X"}})
	for range 2 {
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}, Job: &state.JobUpdate{ID: 1}})
		if got := gets(l, 2); !slices.Equal(got, []string{"token"}) {
			t.Fatalf("with the tag from the remote API: %q", got)
		}
	}
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), AddTags: []string{"db"}})
	if got := gets(l, 2); !slices.Equal(got, []string{"postgres", "token"}) {
		t.Fatalf("with the tag from root: %q", got)
	}
}

func TestGrantsInSnapshot(t *testing.T) {
	l := granting(t)
	secret := append(make([]byte, grants.SaltSize), "very secret"...)
	l.Do(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "token", Content: cluster.NewSecret(secret)})
	b, err := state.EncodeSnapshot(l.S)
	if err != nil {
		t.Fatal(err)
	}
	s, err := state.DecodeSnapshot(b)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(s.Grants.Value(state.ValueSecret, "token").Content.Reveal(), secret) || !bytes.Equal(s.Grants.Authorities[0].Roots[0].Key.Reveal(), []byte("key of services")) {
		t.Error("secrets were lost")
	}
	if text, _ := json.Marshal(l.S); bytes.Contains(text, []byte("very secret")) {
		t.Error("the state shows a secret")
	}
}

// TestG5AuthoritiesOfLostCandidates: a node that was a candidate knows the keys of all
// authorities until their next certificates are made.
func TestG5AuthoritiesOfLostCandidates(t *testing.T) {
	l := granting(t)
	known := func() bool { return l.S.Grants.Authority("services").Known }
	renew := func(step string) {
		change := state.AuthoritiesChange{Step: step}
		if step == state.AuthoritiesPrepare {
			change.New = []state.NewRoot{{Authority: "services", Cert: []byte("next"), Key: cluster.NewSecret([]byte("next key"))}}
		}
		l.Do(state.KindAuthorities, change)
	}
	demote := func(i int) {
		l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	}
	l.Promote(2)
	l.Promote(3)
	if known() {
		t.Error("known after a promotion")
	}
	demote(2)
	if !known() {
		t.Error("the demoted node does not count")
	}
	renew(state.AuthoritiesPrepare)
	if known() {
		t.Error("the demoted node cannot know the next key")
	}
	demote(3)
	renew(state.AuthoritiesSwitch)
	renew(state.AuthoritiesRetire)
	if !known() || len(l.S.Grants.Authority("services").Roots) != 1 {
		t.Error("a node that was demoted during the renewal does not count")
	}
	if _, err := l.Try(state.KindAuthorities, state.AuthoritiesChange{Step: state.AuthoritiesReplace}); err == nil {
		t.Error("an authority stays although all are replaced")
	}
}

// TestG10OldAdmissionStringGivesNoGrant: the records of earlier levels do not say that somebody
// asked for them over the remote API.
func TestG10OldAdmissionStringGivesNoGrant(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants - 1})
	r := l.Record(2)
	l.Do(state.KindJoinTokenCreate, state.JoinTokenCreate{Record: r})
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	describe(l, exampleGrants)
	n := statetest.Node(2)
	n.Record = r.ID
	l.Do(state.KindNodeAdmit, n)
	if got := gets(l, 2); len(got) > 0 {
		t.Errorf("the node gets %q without root", got)
	}
	l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{n.Node}})
	if got := gets(l, 2); len(got) != 1 {
		t.Errorf("after root has confirmed it, the node gets %q", got)
	}
}

// TestG10NoCertificateForAnotherNode: a node that was renamed over the remote API keeps its former
// name in certificates. So no other node can have that name until root confirms the change.
func TestG10NoCertificateForAnotherNode(t *testing.T) {
	l := granting(t)
	job := l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(`{"OP_ID":"X","rapi":true}`)}, Summary: []string{"X"}}).JobID
	l.Do(state.KindNodeAddress, state.NodeAddress{
		Node: statetest.ID(2), Name: new(cluster.Name("other.lab.test")), Addresses: []netip.Addr{statetest.Addr(9)}, Job: &state.JobUpdate{ID: job},
	})
	for what, change := range map[string]state.NodeAddress{
		"name":    {Node: statetest.ID(3), Name: new(statetest.Name(2))},
		"address": {Node: statetest.ID(3), Addresses: []netip.Addr{statetest.Addr(2)}},
	} {
		if _, err := l.Try(state.KindNodeAddress, change); cluster.CodeOf(err) != cluster.CodeConflict || cluster.HintOf(err) == "" {
			t.Errorf("node 2 gets certificates with the %s of node 3: %v", what, err)
		}
	}
	l.Do(state.KindGrantsConfirm, state.GrantsConfirm{Nodes: []cluster.NodeID{statetest.ID(2)}})
	l.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(3), Name: new(statetest.Name(2)), Addresses: []netip.Addr{statetest.Addr(2)}})
}
