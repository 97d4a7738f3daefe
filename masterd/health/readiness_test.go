package health

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

func TestLastBackup(t *testing.T) {
	type notes = map[int]*readiness.BackupNote
	none := &readiness.BackupNote{}
	for name, c := range map[string]struct {
		edit func(s *state.State, n notes)
		want string
	}{
		"current":               {func(*state.State, notes) {}, "current [] []"},
		"none":                  {func(_ *state.State, n notes) { n[2] = none }, "none [] [backup-missing]"},
		"a regular node's word": {func(_ *state.State, n notes) { n[2], n[3] = none, n[2] }, "none [] [backup-missing]"},
		"upgraded":              {func(s *state.State, n notes) { n[2], s.Cluster.FirstLevel = none, 0 }, "unknown [] [backup-unknown]"},
		"silent":                {func(_ *state.State, n notes) { n[2] = nil }, "unknown [] [backup-unknown]"},
		"another is silent":     {func(_ *state.State, n notes) { n[1] = nil }, "current [] []"},
		"a map to come":         {func(_ *state.State, n notes) { n[2].Version.Epoch++ }, "unknown [] [backup-unknown]"},
		"new CA":                {func(s *state.State, _ notes) { s.CA.Cert = []byte("new") }, "outdated [cluster-ca] [backup-outdated]"},
		"new secret":            {func(s *state.State, _ notes) { s.Grants.Values[0].Digest[0]++ }, "outdated [secret] [backup-outdated]"},
		"deleted secret":        {func(s *state.State, _ notes) { s.Grants = nil }, "current [] []"},
		"new root": {func(s *state.State, _ notes) {
			s.Grants.Authorities = []state.GrantAuthority{{Roots: []state.GrantRoot{{Cert: []byte("new")}}}}
		}, "outdated [service-ca] [backup-outdated]"},
		"an older one is dated ahead": {func(_ *state.State, n notes) {
			n[1] = &readiness.BackupNote{Time: n[2].Time.Add(time.Hour), Version: n[2].Version, Index: 1}
		}, "current [] []"},
		"many changes": {func(s *state.State, _ notes) {
			for range manySignerChanges {
				next := state.ChainEntry{Version: s.Head().Version, ChangesSigners: true}
				next.Version.Version++
				s.Chain = append(s.Chain, next)
			}
		}, "outdated [] [backup-far-behind]"},
	} {
		s := newFacts(t).State
		s.Cluster.FirstLevel, s.Grants = state.LevelReadiness, &state.Grants{Values: []state.GrantValue{{Kind: state.ValueSecret}}}
		n := notes{1: none, 2: DescribeBackup(s, s.Head().Version, 9, statetest.Epoch)}
		c.edit(s, n)
		nodes := map[cluster.NodeID]readiness.Node{}
		for i, note := range n {
			nodes[statetest.ID(i)] = readiness.Node{Backup: note}
		}
		b := assessBackup(s, nodes)
		if got := fmt.Sprintf("%s %s %s", b.State, b.Newer, listCodes(listBackupNotices(s, b))); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func listCodes(list finding.List) (codes []finding.Code) {
	for _, f := range list {
		codes = append(codes, f.Code)
	}
	return codes
}

func TestGapsAreNoticesWithRemedies(t *testing.T) {
	f := newFacts(t)
	for i := 1; i <= 3; i++ {
		f.Contacts[statetest.ID(i)] = Contact{Failed: i == 3, Readiness: readiness.Node{HasEmergencyKey: new(i != 2), EmergencyKeys: &[]string{"SHA256:emergency"}}}
	}
	r := f.AssessReadiness()
	const want = "{[node2.lab.test] [node3.lab.test] []} [backup-unknown no-emergency-key single-voter recovery-recipients-unknown]"
	if got := fmt.Sprint(*r.EmergencyKey, listCodes(r.Notices)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	lacksRemedy := func(f finding.Finding) bool { return len(f.Remedies) == 0 }
	if r.Notices.FindWorst() != finding.OK || r.Notices.LeavesOpen() || slices.ContainsFunc(r.Notices, lacksRemedy) {
		t.Errorf("%+v", r.Notices)
	}
}

// foundWithAlice returns a cluster whose recovery key only the first of Alice's two keys opens.
func foundWithAlice(t *testing.T) (*statetest.Lab, []cluster.SSHKey) {
	keys, g := []cluster.SSHKey{statetest.SSHKey(1, "alice"), statetest.SSHKey(2, "alice")}, statetest.Genesis()
	g.FeatureLevel, g.Recipients = state.LevelReadiness, []string{keys[0].Fingerprint()}
	lab := &statetest.Lab{TB: t, S: state.New(), Now: statetest.Epoch, Term: 1}
	lab.Do(state.KindGenesis, g)
	lab.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", SSH: slices.Clone(keys)}})
	return lab, keys
}

func TestChangesThatRevokeARecipient(t *testing.T) {
	_, keys := foundWithAlice(t)
	end := statetest.Epoch.Add(time.Hour)
	for name, c := range map[string]struct {
		change  state.AdminsChange
		revokes bool
	}{
		"removal":     {state.AdminsChange{Remove: []string{"alice"}}, true},
		"that key":    {state.AdminsChange{Set: []state.Admin{{Name: "alice", SSH: keys[1:]}}}, true},
		"expiry":      {state.AdminsChange{Set: []state.Admin{{Name: "alice", SSH: keys[:1], Until: end}}}, true},
		"another key": {state.AdminsChange{Set: []state.Admin{{Name: "alice", SSH: keys[:1]}}}, false},
		"rename":      {state.AdminsChange{Remove: []string{"alice"}, Set: []state.Admin{{Name: "alice2", SSH: keys[:1]}}}, false},
	} {
		lab, _ := foundWithAlice(t)
		before := lab.S
		c.change.Was = before.AdminsVersion()
		lab.Do(state.KindAdmins, c.change)
		warned, later := WarnOfRecoveryKey(before, lab.S, lab.Now), AssessReadiness(lab.S, nil, end)
		for _, list := range []finding.List{warned, later.Notices} {
			if slices.Contains(list.ListNames(finding.KindPerson), "alice") != c.revokes || list.LeavesOpen() {
				t.Errorf("%s: %+v", name, list)
			}
		}
		if text, err := json.Marshal(later.HidePeople()); err != nil || strings.Contains(string(text), "alice") || strings.Contains(string(text), "SHA256") {
			t.Errorf("%s: readers get %s, %v", name, text, err)
		}
	}
}

// TestRecipientsOfAnotherKey: a restore takes the recovery key from the maps, which name no recipients.
func TestRecipientsOfAnotherKey(t *testing.T) {
	lab, _ := foundWithAlice(t)
	after := *lab.S
	after.Recovery.Keys, after.Admins = []candmap.SigningKey{statetest.Keys(2, 0).Signing}, nil
	for _, list := range []finding.List{WarnOfRecoveryKey(lab.S, &after, lab.Now), AssessReadiness(&after, nil, lab.Now).Notices} {
		if len(list.SelectCode(readiness.CodeRecipientsUnknown)) != 1 {
			t.Errorf("%+v", list)
		}
	}
}

func TestEmergencyAdviceNamesOnlyValidAccounts(t *testing.T) {
	for named, want := range map[string]string{"deploy": "deploy", "": "root", "a;reboot": "root", "-oProxyCommand": "root"} {
		f := newFacts(t)
		f.Contacts[statetest.ID(2)] = Contact{Readiness: readiness.Node{HasEmergencyKey: new(false), Account: named}}
		if got := fmt.Sprint(f.AssessReadiness().Notices); !strings.Contains(got, "emergency.pub "+want+"@NODE") {
			t.Errorf("%q: %s", named, got)
		}
	}
}

func TestKeysOfPeopleAreNoEmergencyKeys(t *testing.T) {
	lab, keys := foundWithAlice(t)
	end := statetest.Epoch.Add(time.Hour)
	lab.Do(state.KindAdmins, state.AdminsChange{Was: lab.S.AdminsVersion(), Set: []state.Admin{{Name: "alice", SSH: keys[:1], Until: end}}})
	current, revoked := keys[0].Fingerprint(), keys[1].Fingerprint()
	const missing, unknown, personal = "{[node1.lab.test] [] []}", "{[] [node1.lab.test] []}", "{[] [] [node1.lab.test]}"
	for name, c := range map[string]struct {
		keys *[]string
		at   time.Time
		want string
	}{
		"another key":  {&[]string{revoked, "SHA256:other", current}, lab.Now, "{[] [] []}"},
		"revoked":      {&[]string{revoked}, lab.Now, missing},
		"everyday key": {&[]string{revoked, current}, lab.Now, personal},
		"expired":      {&[]string{current}, end, missing},
		"cut list":     {new(slices.Repeat([]string{revoked}, readiness.MaxEmergencyKeys)), lab.Now, unknown},
		"no list":      {nil, lab.Now, unknown},
	} {
		nodes := map[cluster.NodeID]readiness.Node{statetest.ID(1): {HasEmergencyKey: new(true), EmergencyKeys: c.keys}}
		r := AssessReadiness(lab.S, nodes, c.at)
		hasNotice := slices.Contains(listCodes(r.Notices), "personal-emergency-key")
		if got := fmt.Sprint(*r.EmergencyKey); got != c.want || hasNotice != (c.want == personal) {
			t.Errorf("%s: got %s with %s, want %s", name, got, listCodes(r.Notices), c.want)
		}
	}
}

func TestSingleVoterBesideGanetiAdvisesAPromotionThere(t *testing.T) {
	s := &state.State{
		Ganeti: &state.Ganeti{},
		Nodes:  map[cluster.NodeID]*state.Node{{1}: {}, {2}: {}, {3}: {}},
	}
	if got := fmt.Sprint(describeSingleVoter(s).Remedies); !strings.Contains(got, "promote a node in Ganeti") {
		t.Errorf("got %s, want a promotion in Ganeti", got)
	}
}
