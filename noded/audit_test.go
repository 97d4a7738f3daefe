package noded

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/rpc"
	"rolekey/tests/harness/waittest"
)

// auditLine is what these tests look at.
type auditLine struct {
	Node, Daemon, Act, Outcome, Code, Actor, Op, Target string
	UID                                                 *uint32
	Before, After                                       map[string]string
	MapVersion                                          string `json:"map_version"`
	RequestID                                           string `json:"request_id"`
}

func readAudit(t *testing.T, path string) (list []auditLine) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for l := range strings.Lines(string(text)) {
		var a auditLine
		if err := json.Unmarshal([]byte(l), &a); err != nil || a.Daemon != "noded" || a.Node == "" {
			t.Errorf("line %q: %v", l, err)
		}
		list = append(list, a)
	}
	return list
}

// poll waits until something is so of which nobody tells.
func (h *host) poll(what string, ok func() bool) {
	h.t.Helper()
	waittest.Wait{Limit: patience, Every: time.Millisecond}.UntilTrue(h.t, what, ok)
}

// linesOf returns the lines of an act.
func linesOf(list []auditLine, act audit.Act) []auditLine {
	return slices.DeleteFunc(slices.Clone(list), func(a auditLine) bool { return a.Act != string(act) })
}

// TestAuditOfALife follows a node from the start of its daemon to the end.
func TestAuditOfALife(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	h := newHost(t)
	h.masterd.start()
	h.up()
	token := w.token(h.name)
	if _, err := h.join(token); err != nil {
		t.Fatal(err)
	}
	if _, err := h.join(w.token(h.name)); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Fatal(err)
	}
	path := h.cfg.Paths.NodedAudit()
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	h.d.Reload() // opens the log anew
	h.editFiles(func() { write(t, h.cfg.SSH.AuthorizedKeys, nil) })
	h.d.Reload() // looks after authorized_keys
	h.poll("authorized_keys is put right", func() bool { return h.authorizedKeys() != "" })
	if err := h.post(rpc.LocalLeave, struct{}{}, nil); err != nil {
		t.Fatal(err)
	}
	h.stop()
	before, after := readAudit(t, path+".1"), readAudit(t, path)
	all := append(before, after...)
	if all[0].Act != "daemon_started" || all[len(all)-1].Act != "daemon_stopped" {
		t.Errorf("from %+v to %+v", all[0], all[len(all)-1])
	}
	joins := linesOf(all, audit.ClusterJoin)
	if len(joins) != 2 || joins[0].Outcome != "ok" || joins[0].Target != string(h.name) || joins[0].UID == nil || *joins[0].UID != uint32(os.Geteuid()) ||
		joins[0].Actor != rpc.LocalActor(uint32(os.Geteuid())) || joins[0].RequestID == "" || joins[0].After["version"] == "" || joins[1].Outcome != "refused" || joins[1].Code != "conflict" {
		t.Errorf("joins: %+v", joins)
	}
	if fresh := linesOf(all, audit.MapFresh); len(fresh) == 0 || fresh[0].Node != string(h.name) {
		t.Errorf("fresh: %+v", fresh)
	}
	if repaired := linesOf(after, audit.KeysRepaired); len(repaired) != 1 || repaired[0].Target != h.cfg.SSH.AuthorizedKeys {
		t.Errorf("repaired: %+v", repaired)
	}
	if leave := linesOf(after, audit.ClusterLeave); len(leave) != 1 || leave[0].Outcome != "ok" {
		t.Errorf("leave: %+v", leave)
	}
	for _, p := range []string{path, path + ".1"} {
		if text := h.read(p); strings.Contains(text, token) || strings.Contains(text, "PRIVATE") {
			t.Errorf("%s holds a secret", p)
		}
	}
}

// TestAuditOfARole follows keys and maps through a promotion and its end.
func TestAuditOfARole(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	w.promote(h, false)
	id := h.member().id.Node
	w.mustPush(id)
	w.demote(id)
	w.mustPush(id)
	h.poll("keys are destroyed", func() bool { return strings.Contains(h.read(h.cfg.Paths.NodedAudit()), string(audit.KeysDestroyed)) })
	h.stop()
	all := readAudit(t, h.cfg.Paths.NodedAudit())
	maps := linesOf(all, audit.MapAccepted)
	added := slices.ContainsFunc(maps, func(a auditLine) bool { return a.After["candidates_added"] == string(h.name) })
	removed := slices.ContainsFunc(maps, func(a auditLine) bool { return a.Before["candidates_removed"] == string(h.name) })
	if !added || !removed || maps[0].After["version"] != maps[0].MapVersion || maps[0].After["master"] != string(first.name) {
		t.Errorf("maps: %+v", maps)
	}
	if len(linesOf(all, audit.KeysDestroyed)) == 0 {
		t.Errorf("no line says that keys were destroyed: %+v", all)
	}
}

// listHolders returns who could log in on a day, according to the log at path.
func listHolders(t *testing.T, path string, day time.Time) []auditsearch.Holder {
	t.Helper()
	access, err := auditsearch.ListAccess(t.Context(), auditsearch.Log{Daemon: "noded", Path: path}, day)
	if err != nil {
		t.Fatal(err)
	}
	return access.Holders
}

// listRootsOn returns the kinds and names of the people and nodes that could log in on a day.
func listRootsOn(t *testing.T, path string, day time.Time) string {
	t.Helper()
	var names []string
	for _, h := range listHolders(t, path, day) {
		if h.Kind != auditsearch.UnmanagedKey {
			names = append(names, string(h.Kind)+" "+h.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// TestAuditSaysWhoIsRoot: the log has the answer after a join, and without the lines from before a
// start or a rotation.
func TestAuditSaysWhoIsRoot(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	w.admins(ct.Person("alice", 1), ct.Person("bob", 2))
	h := joined(t, w)
	id, path := h.member().id.Node, h.cfg.Paths.NodedAudit()
	day := time.Now().UTC().AddDate(0, 0, 2).Truncate(24 * time.Hour)
	stopAndCheck := func(when, people string, changes int) {
		t.Helper()
		h.stop()
		if got, want := listRootsOn(t, path, day), "node "+string(first.name)+", "+people; got != want {
			t.Errorf("after %s: %q, want %q", when, got, want)
		}
		if got := linesOf(readAudit(t, path), audit.PersonChanged); len(got) != changes {
			t.Errorf("after %s, the changes are %+v", when, got)
		}
		w.check(os.Remove(path))
	}
	stopAndCheck("the join", "person alice, person bob", 2)

	h.up()
	w.next(func(m *candmap.Map) {
		ct.SetScopeNodes(m, id, ct.NodeID(9))
		m.AddScopedPerson(ct.Person("dana", 3), []cluster.NodeID{id})
		m.AddScopedPerson(ct.Person("erin", 4), []cluster.NodeID{ct.NodeID(9)})
	})
	w.mustPush(id)
	w.check(h.post(rpc.LocalDeny, rpc.DenyRequest{Name: "bob", Certain: true}, nil))
	stopAndCheck("a start, scopes and a denial", "person alice, person dana", 2)

	emergency := ct.SSHKey("emergency", 1)
	write(t, h.cfg.SSH.AuthorizedKeys, []byte("ssh-ed25519 "+base64.StdEncoding.EncodeToString(emergency.Blob)+" emergency\n"))
	isKeyLogged := func() bool {
		text, _ := os.ReadFile(path) // it may not exist yet
		return strings.Contains(string(text), emergency.Fingerprint())
	}
	h.up()
	h.poll("the emergency key is logged", isKeyLogged)
	w.check(os.Remove(path))
	h.d.Reload()
	h.poll("the emergency key is logged again", isKeyLogged)
	hasKey := func(h auditsearch.Holder) bool { return slices.Contains(h.Keys, emergency.Fingerprint()) }
	if got := listHolders(t, path, day); !slices.ContainsFunc(got, hasKey) {
		t.Errorf("the emergency key is missing: %+v", got)
	}
	stopAndCheck("a rotation", "person alice, person dana", 0)
}

func TestComparePeople(t *testing.T) {
	one, two := audit.Values{"key1": "a"}, audit.Values{"key1": "a", "key2": "b"}
	var got []string
	for _, e := range compareAccess(audit.PersonChanged, map[string]audit.Values{"a": one, "b": one, "c": one}, map[string]audit.Values{"b": one, "c": two, "d": one}) {
		got = append(got, e.Op+" "+e.Target)
	}
	if want := []string{"removed a", "changed c", "added d"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
