package noded

import (
	"encoding/base64"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/testing/suite"
	"rolekey/rpc"
)

// runAuditRecipe runs the command below a heading of the manual, on another log and for another day.
func runAuditRecipe(t *testing.T, heading, path, day string) string {
	t.Helper()
	if _, err := exec.LookPath("jq"); err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	manual, err := os.ReadFile("../docs/audit.rst")
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile(`(?s)\n` + heading + `.*?code-block:: sh\n\n(.*?)\n\n`).FindSubmatch(manual)[1]
	script := strings.NewReplacer("/var/log/rolekey/noded-audit.log", path, "2027-03-01", day).Replace(string(recipe))
	out, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// listRootsOn returns the recipe's lines of some kinds, without their values.
func listRootsOn(t *testing.T, path, day, kinds string) string {
	t.Helper()
	names := regexp.MustCompile(`(?m)^(`+kinds+`) \S+`).FindAllString(runAuditRecipe(t, "Who was root", path, day), -1)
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
	day := time.Now().AddDate(0, 0, 2).Format(time.DateOnly)
	stopAndCheck := func(when, people string, changes int) {
		t.Helper()
		h.stop()
		if got, want := listRootsOn(t, path, day, "node|person"), "node "+string(first.name)+", "+people; got != want {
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
	if got := runAuditRecipe(t, "Who was root", path, day); !strings.Contains(got, emergency.Fingerprint()) {
		t.Errorf("the emergency key is missing:\n%s", got)
	}
	stopAndCheck("a rotation", "person alice, person dana", 0)
}

func TestAuditRecipesReadHistory(t *testing.T) {
	t.Parallel()
	path := t.TempDir() + "/noded-audit.log"
	line := func(at string, act audit.Act, rest string) string {
		return `{"time":"2027-01-` + at + `Z","act":"` + string(act) + `","outcome":"ok"` + rest + "}\n"
	}
	write(t, path+".2", []byte(line("02T10:00:00", audit.AccessListed, "")+
		line("02T10:00:00.1", audit.PersonListed, `,"target":"alice","after":{"key1":"a"}`)+
		line("02T10:00:00.1", audit.PersonListed, `,"target":"bob","after":{"key1":"b"}`)+
		line("02T10:00:00.12", audit.PersonListed, `,"target":"carol","after":{"until":"2027-01-04T00:00:00Z"}`)+
		line("03T10:00:00", audit.SSHLogin, `,"remote":"here","after":{"key":"e"}`)+
		`{"time":"2027-`+"\n"+
		line("04T10:00:00", audit.PersonChanged, `,"target":"bob"`)))
	if err := exec.CommandContext(t.Context(), "gzip", path+".2").Run(); err != nil {
		t.Fatal(err)
	}
	write(t, path, []byte(line("05T10:00:00", audit.SSHLogin, `,"person":"alice","remote":"there","after":{"key":"a"}`)+
		line("05T11:00:00", audit.PersonChanged, `,"target":"dana","after":{"key1":"d"}`)+
		line("05T12:00:00", audit.PersonChanged, `,"target":"dana"`)+
		line("06T10:00:00", audit.LinesLost, `,"outcome":"failed"`)+
		line("07T10:00:00", audit.ClusterLeave, "")+
		line("09T10:00:00", audit.AccessListed, "")+
		line("09T10:00:00", audit.PersonChanged, `,"target":"erin","after":{"key1":"e"}`)))
	for day, want := range map[string]string{
		"01": "NOT KNOWN", "03": "person alice, person bob, person carol", "04": "person alice, person bob",
		"05": "person alice, person dana", "06": "NOT KNOWN, person alice", "08": "NOT KNOWN", "10": "person erin",
	} {
		if got := listRootsOn(t, path, "2027-01-"+day, "NOT|person"); got != want {
			t.Errorf("day %s: %q, want %q", day, got, want)
		}
	}
	if got := runAuditRecipe(t, "Who logged in", path, ""); got != "2027-01-03T10:00:00Z\t-\te\there\n2027-01-05T10:00:00Z\talice\ta\tthere\n" {
		t.Errorf("the logins are:\n%s", got)
	}
}
