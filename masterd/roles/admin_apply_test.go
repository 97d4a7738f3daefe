package roles_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/cluster"
	"rolekey/internal/input/recipients/keytest"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

//testsum:norace the package starts no goroutines

// team is the cluster of people at the newest level. Node 3 can be in a scope, and has the tag db.
type team struct {
	*statetest.Lab
	t *testing.T
}

func newTeam(t *testing.T) team {
	l := people(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	l.Isolate(3, "db")
	return team{l, t}
}

// present is the file that says what newTeam has.
const present = "[admin.bob]\n[admin.alice]\nssh_keys = [K1]\nrecipient = AGE\n"

// expand replaces K1 to K9 by SSH keys, and AGE by a recipient key.
func expand(text string) string {
	for i := 1; i <= 9; i++ {
		text = strings.ReplaceAll(text, fmt.Sprint("K", i, "]"), fmt.Sprintf("%q]", teamfile.Key{SSHKey: personKey(i)}))
		text = strings.ReplaceAll(text, fmt.Sprint("K", i, ","), fmt.Sprintf("%q,", teamfile.Key{SSHKey: personKey(i)}))
	}
	return strings.ReplaceAll(text, "= AGE", "= '"+ageKey+"'")
}

func (m team) plan(text string, r roles.TeamRequest) (roles.TeamPlan, error) {
	m.t.Helper()
	f, err := teamfile.Parse("team.toml", []byte(expand(text)))
	if err != nil {
		m.t.Fatal(err)
	}
	r.People = f.People
	p, err := roles.PlanTeam(m.S, r, m.Now)
	if alone := roles.CheckTeam(f.People, m.Now); err == nil && alone != nil {
		m.t.Errorf("refused only without a cluster: %v\n%s", alone, text)
	}
	return p, err
}

// apply applies a file, and checks that neither it nor an export changes anything afterwards.
func (m team) apply(text string, readmit ...string) roles.TeamPlan {
	m.t.Helper()
	p, err := m.plan(text, roles.TeamRequest{Readmit: readmit})
	if err != nil {
		m.t.Fatalf("%v\n%s", err, text)
	}
	m.Do(state.KindAdmins, p.MakeCommand(m.S))
	m.wantUnchanged(text)
	return p
}

func (m team) wantUnchanged(text string) {
	m.t.Helper()
	for _, text := range []string{text, teamfile.Format(roles.ExportTeam(m.S))} {
		if p, err := m.plan(text, roles.TeamRequest{}); err != nil || len(p.People) > 0 {
			m.t.Fatalf("%v, %+v\n%s", err, p.People, text)
		}
	}
}

func (m team) wantRefused(text string, says ...string) {
	m.t.Helper()
	_, err := m.plan(text, roles.TeamRequest{})
	p, ok := errors.AsType[*roles.PrereqError](err)
	if !ok || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(p.Msg+"\n"+p.Hint, s) }) {
		m.t.Errorf("%v, want %q\n%s", err, says, text)
	}
}

func TestTeamRefusals(t *testing.T) {
	m := newTeam(t)
	m.wantUnchanged(present)
	const dana = present + "[admin.dana]\nssh_keys = [K2]\n"
	for text, says := range map[string]string{
		present + "[admin.dana]\nssh_keys = [K2, K1]":     "admin.dana.ssh_keys[2]: The SSH key " + personKey(1).Fingerprint() + " is also admin.alice.ssh_keys[1]",
		present + "[admin.Alice]\nssh_keys = [K2]":        "admin.Alice: The list also has",
		present + "[admin.'a b']\nssh_keys = [K2]":        `admin."a b": name`,
		dana + "from = ['node:node9']":                    "admin.dana.from: Node 'node9' not known",
		dana + "from = ['removed-node:node9']":            "admin.dana.from: dana may log in only from nodes that are no longer",
		dana + "on = ['!tag:db']":                         "admin.dana.on: ",
		dana + "on = ['tag:db']\nrecipient = AGE":         "admin.dana.recipient: ",
		present + "until = 2001-01-01":                    "the last SSH key of",
		"[admin.alice]\nssh_keys = [K1]\non = ['tag:db']": "the last SSH key of",
		"[admin.bob]": "--yes-do-it",
		"[admin.alice]\n[admin.dana]\nssh_keys = [K2]": "admin.alice: alice would have no access left",
	} {
		m.wantRefused(text, says)
	}
	if _, err := m.plan(present, roles.TeamRequest{Readmit: []string{"eve"}}); err == nil {
		t.Error("--readmit names somebody who is not in the file")
	}
	if _, err := m.plan("[admin.bob]", roles.TeamRequest{Force: true}); err != nil {
		t.Errorf("forced: %v", err)
	}

	noRecipient := strings.Replace(present, "\n", "\nssh_keys = [K2]\n", 1) + "until = 2001-01-01"
	if _, err := m.plan(noRecipient, roles.TeamRequest{}); err != nil {
		t.Errorf("the last recipient key without autolock: got %v, want no refusal", err)
	}

	m.Do(state.KindLock, state.LockChange{On: new(true)})
	m.wantRefused(noRecipient, "recipient key")
	if _, err := m.plan("[admin.bob]", roles.TeamRequest{Force: true}); err == nil || !strings.Contains(err.Error(), "nobody could unlock") {
		t.Errorf("forced, with autolock: %v", err)
	}
}

// TestTeamRefusalNamesItsLine: the wrong line is the one with a comment, which says whether it takes a
// cluster to know.
func TestTeamRefusalNamesItsLine(t *testing.T) {
	m := newTeam(t)
	const dana = present + "[admin.dana]\nssh_keys = [K2]\n"
	for _, text := range []string{
		dana + "on = [\n'tag:db',\n'tag:a,tag:b', # form\n'tag:web']",
		dana + "on = [\n'removed-node:x',\n'db'] # form",
		dana + "on = ['node:a b'] # form",
		dana + "from = [\n'node:node2',\n'192.0.2.1/24'] # form",
		dana + "from = ['0.0.0.0'] # form",
		dana + "from = ['::ffff:192.0.2.0/120'] # form",
		dana + "from = ['node:x'] # cluster\non = ['node:x']",
		dana + "[admin.'a b'] # form\nssh_keys = [K3]",
		dana + "[admin.eve]\nssh_keys = [K3,\nK2] # form",
		present + "on = ['tag:db'] # form",
		present + "until = 2001-01-01 # cluster",
		present + "[admin.dana]\nrecipient = AGE\nfrom = ['192.0.2.1'] # form",
		"[admin.alice]\nrecipient = AGE\non = ['tag:db'] # form",
		"[admin.dana]\nssh_keys = [K1] # cluster\n" + present,
		"[admin.Alice] # cluster\nssh_keys = [K2]\n" + present,
	} {
		f, err := teamfile.Parse("f", []byte(expand(text)))
		if err != nil {
			t.Fatal(err)
		}
		_, err = m.plan(text, roles.TeamRequest{})
		errs := []error{err}
		before, comment, _ := strings.Cut(text, "# ")
		if strings.HasPrefix(comment, "form") {
			errs = append(errs, roles.CheckTeam(f.People, m.Now))
		}
		for _, err := range errs {
			p, ok := errors.AsType[*roles.PrereqError](err)
			if !ok || f.Locate(p.Msg) != fmt.Sprint("f:", strings.Count(before, "\n")+1) || strings.Contains(p.Msg+strings.TrimSuffix(p.Hint, "--yes-do-it"), "--") {
				t.Errorf("%#v\n%s", err, text)
			}
		}
	}
}

// TestTeamKeysChangeHands: no order of single changes allows these, and each takes one map.
func TestTeamKeysChangeHands(t *testing.T) {
	m := newTeam(t)
	m.apply("[admin.alice]\nssh_keys = [K1]\nrecipient = AGE\n[admin.bob]\nssh_keys = [K2]")
	at := m.S.Head().Version.Version
	m.apply("[admin.alice]\nssh_keys = [K2]\nrecipient = AGE\n[admin.bob]\nssh_keys = [K1]")
	if m.S.RAPI.AdminNamed("bob") == nil || !m.S.HeadMap().Person("bob").SSH[0].Equal(personKey(1)) {
		t.Error("bob has lost his certificate, or lacks the other key")
	}
	p := m.apply("[admin.Alice]\nssh_keys = [K2]\nrecipient = AGE\n[admin.robert]\nssh_keys = [K1]")
	if got := m.S.AdminNames(); !slices.Equal(got, []string{"Alice", "robert"}) || m.S.Head().Version.Version != at+2 || len(m.S.Revocations.Keys) > 0 {
		t.Errorf("%v, %d maps, revoked: %v", got, m.S.Head().Version.Version-at, m.S.Revocations.Keys)
	}
	robert := p.People[3].Rename
	if fmt.Sprint(robert.Results) != "[[certificate none]]" || robert.Nodes.After != 3 || len(robert.Nodes.Lost) > 0 || !strings.Contains(fmt.Sprint(p.Messages), "The certificate of bob") {
		t.Errorf("%+v, %v", robert, p.Messages)
	}
}

func TestOldFileBringsNobodyBack(t *testing.T) {
	m := newTeam(t)
	other := newRecipient(t)
	dana := "[admin.dana]\nssh_keys = [K2]\nrecipient = '" + other + "'\n"
	m.apply(present + dana)
	m.Do(state.KindAdmin, state.AdminChange{Name: "dana"})
	m.wantRefused(present+dana, "admin.dana.ssh_keys[1]: ", "was taken from dana", "--readmit dana")
	m.wantRefused(present+dana+"until = 2001-01-01", "--readmit dana")
	m.wantRefused(present+"[admin.eve]\nssh_keys = [K3, K2]\n[admin.fay]\nrecipient = '"+other+"'", "admin.eve.ssh_keys[2]: ", "--readmit eve --readmit fay")
	m.wantRefused(strings.Replace(present, "[K1]", "[K1, K2]", 1), "--readmit alice")
	m.apply(present + "[admin.dana]\nssh_keys = [K3]")

	m.apply(present+dana+"until = 2001-01-01", "dana")
	m.wantRefused(present+"[admin.dana]\nssh_keys = [K2]", "admin.dana.until: The access of dana expired", "--readmit dana")
	m.wantRefused(present+"[admin.eve]\nssh_keys = [K2]", "whose access has expired", "--readmit eve")
	m.apply(present+dana, "dana")
	if a := m.S.Admin("dana"); a.Recipient != other || !m.S.LogsIn(a, m.Now) {
		t.Errorf("%+v", a)
	}
}

func newRecipient(t *testing.T) string {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return id.Recipient().String()
}

// TestUntouchedFileStaysUnchanged although time passes, nodes leave and settings change.
func TestUntouchedFileStaysUnchanged(t *testing.T) {
	m := newTeam(t)
	text := present + "[admin.nobody]\n" +
		"[admin.dana]\nssh_keys = [K2]\nrecipient = '" + newRecipient(t) + "'\nuntil = " + m.Now.Add(time.Hour).Format(time.RFC3339) + "\n" +
		"[admin.eve]\nssh_keys = [K3]\non = ['node:node3']\nfrom = ['node:node3']\n" +
		"[admin.fay]\nssh_keys = [K4]\nfrom = ['node:node3', '192.0.2.1/32', 'node:node2']\n"
	m.apply(text)
	m.Now = m.Now.Add(2 * time.Hour)
	m.wantUnchanged(text)
	dana := *m.S.Admin("dana")
	dana.Recipient = "" // as the master does
	m.Do(state.KindAdmin, state.AdminChange{Name: "dana", Set: &dana})
	m.wantUnchanged(text)
	m.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)})
	m.wantUnchanged(text)
	m.apply(strings.Replace(text, "[K4]", "[K5]", 1))
	if eve := m.S.Admin("eve"); eve.Scope == nil || m.S.HasLogin(eve, m.Now) {
		t.Errorf("%+v", eve)
	}
}

func TestTeamLosses(t *testing.T) {
	const dana = present + "[admin.dana]\n"
	for text, want := range map[string]opcode.Subject{
		present:                      {Removed: true, LosesKeys: true, Revokes: true},
		dana + "ssh_keys = [K2, K3]": {},
		dana + "ssh_keys = [K3]":     {LosesKeys: true, Revokes: true},

		dana + "ssh_keys = [K2]\non = ['tag:db']":       {LosesNodes: true, Revokes: true},
		dana + "ssh_keys = [K2]\nfrom = ['node:node2']": {Narrowed: true, Revokes: true},
		dana + "ssh_keys = [K2]\nuntil = 2100-01-01":    {Narrowed: true, Revokes: true},
		dana + "ssh_keys = [K2]\nuntil = 2001-01-01":    {Narrowed: true, LosesNodes: true, Revokes: true},
		present + "[admin.eve]\nssh_keys = [K2]":        {Removed: true, Revokes: true},
	} {
		m := newTeam(t)
		m.apply(dana + "ssh_keys = [K2]")
		before := m.S
		p := m.apply(text)
		if want.Name = "dana"; p.DescribeSubject(before, p.People[0]) != want {
			t.Errorf("%+v, want %+v\n%s", p.DescribeSubject(before, p.People[0]), want, text)
		}
	}
}

func TestTeamCommandNeedsItsList(t *testing.T) {
	m := newTeam(t)
	p, err := m.plan(present+"[admin.dana]\nrecipient = AGE", roles.TeamRequest{})
	if err != nil {
		t.Fatal(err)
	}
	c := p.MakeCommand(m.S)
	m.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "bob"})
	if _, err := m.Try(state.KindAdmins, c); err == nil || !strings.Contains(err.Error(), state.AdminsChanged) {
		t.Error(err)
	}
}

// TestRandomTeams: after any file, that file and an export change nothing, and an export makes
// the same list in another cluster.
func TestRandomTeams(t *testing.T) {
	r, m := rand.New(rand.NewPCG(1, 2)), newTeam(t)
	pick := func(lines ...string) string { return lines[r.IntN(len(lines))] + "\n" }
	other := "recipient = '" + newRecipient(t) + "'"
	for range 60 {
		text, keys := present, r.Perm(20)
		var names []string
		for i, n := range r.Perm(6)[:r.IntN(6)] {
			names = append(names, []string{"carl", "dana.k", "e@x", "F-1", "g+", "9"}[n])
			text += fmt.Sprintf("[admin.%q]\nssh_keys = [", names[i])
			for _, k := range keys[3*i:][:1+r.IntN(3)] {
				text += fmt.Sprintf("%q,", teamfile.Key{SSHKey: personKey(10 + k), Comment: pick("", "a@b", `ü "x" \  #`, strings.Repeat("long ", 40))})
			}
			text += "]\n" + pick("", other, "on = ['all']", "on = ['none']", "on = ['tag:web', 'node:node3', 'tag:db']") +
				pick("", "from = ['anywhere']", "from = ['node:node2', '10.0.0.0/8']", "from = ['2001:DB8::1/128']") +
				pick("", "until = 1970-01-01", "until = 2100-01-01T10:00:00.123456+02:00")
		}
		m.apply(text, names...)
		exported, fresh := teamfile.Format(roles.ExportTeam(m.S)), newTeam(t)
		if fresh.apply(exported); teamfile.Format(roles.ExportTeam(fresh.S)) != exported {
			t.Fatalf("another cluster exports something else than\n%s", exported)
		}
	}
}

// TestTeamWithOpenPGPRecipient: neither the armored key nor its export changes anything again.
func TestTeamWithOpenPGPRecipient(t *testing.T) {
	m := newTeam(t)
	key := keytest.NewPGP(t, "dana", 4, m.Now.Add(-time.Hour))
	key.AddSubkey(m.Now.Add(-time.Hour), 0)
	m.apply(present + fmt.Sprintf("[admin.dana]\nrecipient = %q\n", key.Public()))
	if got := m.S.Admin("dana").Recipient; !strings.HasPrefix(got, "openpgp:") {
		t.Errorf("the recipient key is %q", got)
	}
}

func TestPlanSaysThatAKeyPasses(t *testing.T) {
	m := newTeam(t)
	m.apply(present + "[admin.carol]\nssh_keys = [K2]\n")
	if p := m.apply(present + "[admin.dana]\nssh_keys = [K2]\n"); strings.Contains(fmt.Sprint(p.Messages), "passes") {
		t.Errorf("a rename says %v", p.Messages)
	}
	if p := m.apply(strings.Replace(present, "K1]", "K1, K2]", 1)); !strings.Contains(fmt.Sprint(p.Messages), "of dana passes to alice") {
		t.Errorf("the plan says %v", p.Messages)
	}
}
