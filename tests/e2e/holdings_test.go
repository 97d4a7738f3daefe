package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestHoldingsEndWithAccess: in his own SSH session, bob makes a join token and two users of the remote
// API. curl and noded join then judge what a rename and his removal leave of them.
func TestHoldingsEndWithAccess(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master, home := w.FindNode(w.FindMaster()), t.TempDir()
	w.admin(0, "gnt-node", "remove", "node5")
	w.expect(0, "", "node5", "", "noded", "leave", "--yes")
	alice, bob := w.hire("alice"), w.hire("bob")
	w.undo("gnt-cluster admin remove --yes-do-it robert; for u in bob deploy old; do gnt-cluster rapi-user remove $u; done")

	run := func(code int, script string, want ...string) string {
		t.Helper()
		r := w.admin(code, "sh", "-e", "-c", "cd "+home+"; "+script)
		for _, text := range want {
			if !strings.Contains(r.Stdout+r.Stderr, text) {
				t.Errorf("%s: want %q in:\n%s%s", script, text, r.Stdout, r.Stderr)
			}
		}
		return r.Stdout
	}
	curl := func(user, path, options string) string {
		return fmt.Sprintf(`curl -s --cacert "$ROLEKEY_ROOT"/var/lib/rolekey/node/ca.pem -u %s:first-password %s https://%s:5080%s`, user, options, master.Address, path)
	}
	wantStatus := func(user, status string) {
		t.Helper()
		run(0, curl(user, "/2/info", "-o /dev/null -w 'status %{http_code}'"), "status "+status)
	}
	applyTeam := func(code int, people map[string]keypair, options string, want ...string) {
		t.Helper()
		script := "rm -f team.toml; "
		for name, k := range people {
			script += fmt.Sprintf(`printf '[admin.%s]\nssh_keys = ["%%s"]\n' "$(cat %s)" >>team.toml; `, name, k.public)
		}
		run(code, script+"gnt-cluster admin apply team.toml "+options, want...)
	}

	run(0, "echo first-password >pw; echo second-password >pw2; gnt-cluster rapi-user add old --permission write --password-file pw")
	w.runInSession(bob, master, fmt.Sprintf(`set -e; cd %s; PATH=%s:$PATH
gnt-cluster rapi-user add bob --permission admin --password-file pw --root %[3]s
gnt-cluster rapi-user add deploy --permission write --password-file pw --root %[3]s
gnt-node add own.example --root %[3]s >token`, home, checkout.LabPrograms.MustBuild(t), master.Root))

	var ofUser struct {
		Token string `json:"token"`
	}
	answer := run(0, curl("bob", "/2/admissions", `-H 'Content-Type: application/json' -d '{"name":"user.example"}'`))
	w.Check(json.Unmarshal([]byte(answer), &ofUser))
	tokens := map[string]string{"own.example": run(0, "cat token"), "user.example": ofUser.Token}
	wantRefusedJoins := func(reason string) {
		t.Helper()
		for name, token := range tokens {
			w.expect(1, reason, "node5", token, "noded", "join", "-", "--node-name", name)
		}
	}

	applyTeam(0, map[string]keypair{"alice": alice, "robert": bob}, "")
	wantStatus("bob", "200")

	run(0, "gnt-cluster admin modify robert --until 2s", "do not work while")
	w.WaitUntil("the user expires with the person", func(context.Context) error {
		if status := run(0, curl("bob", "/2/info", "-o /dev/null -w '%{http_code}'")); status != "401" {
			return fmt.Errorf("status %s", status)
		}
		return nil
	})
	wantRefusedJoins("has expired or was revoked")
	run(0, "gnt-cluster admin modify robert --until never")
	wantStatus("bob", "200")

	effects := []string{"rapi-user bob: the change removes", "join-token own.example", "join-token user.example", "rapi-user old: not checked", "password of API user deploy"}
	applyTeam(0, map[string]keypair{"alice": alice}, "--dry-run", effects...)
	wantStatus("bob", "200")
	applyTeam(3, map[string]keypair{"alice": alice}, "", effects...)
	wantStatus("bob", "401")
	wantStatus("deploy", "200")
	wantRefusedJoins("this join token was revoked")
	w.audited(master, lab.Masterd, "the end of the user", func(a auditLine) bool { return a.Op == "rapi-user" && a.Target == "bob" && a.Person == "" })

	applyTeam(0, map[string]keypair{"alice": alice}, "")
	run(3, "gnt-cluster status", "password")
	run(0, "gnt-cluster rapi-user passwd deploy --password-file pw", "still the one that robert set")
	run(3, "gnt-cluster remaining", "gnt-cluster rapi-user passwd deploy")
	run(0, "gnt-cluster rapi-user passwd deploy --password-file pw2; gnt-cluster remaining")
	wantStatus("deploy", "401")
	run(0, "gnt-cluster admin remove robert", "Remaining access of robert: none\n", "rapi-users deploy, old: not checked")

	w.expect(0, "is now a node", "node5", w.token("node5.example"), "noded", "join", "-")
	w.WaitUntilIdle()
}
