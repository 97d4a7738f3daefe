package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/suite"
)

// listedNotice is the severity that wantKnown expects of a notice.
const listedNotice = "listed, notice"

// wantKnown checks the severity of the entry with the given reason whose text has part. An empty severity
// means that there must be no such entry.
func (w *world) wantKnown(reason remaining.Reason, part string, want string) {
	w.T.Helper()
	var answer wire.Remaining
	w.Check(json.Unmarshal([]byte(w.admin(0, "gnt-cluster", "remaining", "--json").Stdout), &answer))

	var got string
	if i := slices.IndexFunc(answer.Remaining, func(e remaining.Entry) bool { return e.Reason == reason && strings.Contains(e.String(), part) }); i >= 0 {
		got = string(answer.Remaining[i].Severity)
		if answer.Remaining[i].IsNotice {
			got += ", notice"
		}
	}
	if got != want {
		w.T.Fatalf("%s with %q has the severity %q, want %q: %v", reason, part, got, want, answer.Remaining)
	}
}

// runScript runs a shell command on the master, and returns all its output.
func (w *world) runScript(code int, command string) string {
	w.T.Helper()
	r := w.admin(code, "sh", "-ec", command)
	return r.Stdout + r.Stderr
}

// TestG4KnownSecretIsListed: node5 keeps a copy of a secret. It is listed exactly while that copy equals the
// file that node4's service gets.
func TestG4KnownSecretIsListed(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.undo("gnt-node remove-tags node5 db; echo '# none' | gnt-cluster grants apply -; gnt-cluster secret remove db")
	w.runScript(0, `gnt-node add-tags node5 db
echo first-of-db | gnt-cluster secret set db
printf '[grant.db]\nto = ["tag:db", "node:node4"]\nsecret = "db"\n' | gnt-cluster grants apply -`)

	read := func(node string) string {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(paths.Layout{Root: w.FindNode(node).Root}.GrantsDir(), "db", "secret"))
		w.Check(err)
		return string(text)
	}
	kept := read("node5")
	wantListedWhileValid := func() {
		t.Helper()
		var want string
		if read("node4") == kept {
			want = listedNotice
		}
		w.wantKnown(remaining.KnownSecret, "node5", want)
	}

	const notice = "a machine knows a secret that no grant gives it any more"
	says(t, w.runScript(0, "gnt-node remove-tags --dry-run node5 db"), notice)
	says(t, w.runScript(0, `printf '[grant.db]\nto = ["node:node4"]\nsecret = "db"\n' | gnt-cluster grants apply --dry-run -`), notice)
	says(t, w.runScript(0, "gnt-node modify --dry-run --offline=yes node5"), notice)
	w.runScript(0, "gnt-node remove-tags node5 db")
	wantListedWhileValid()
	w.WaitUntilIdle()
	w.wantNoFindings()
	w.runScript(0, "gnt-cluster status")

	w.runScript(0, "echo second-of-db | gnt-cluster secret set db")
	wantListedWhileValid()
	says(t, w.runScript(0, "echo first-of-db | gnt-cluster secret set --dry-run db"), notice)
	w.runScript(0, "echo first-of-db | gnt-cluster secret set db")
	wantListedWhileValid()

	w.runScript(0, "gnt-node add-tags node5 db")
	w.wantKnown(remaining.KnownSecret, "node5", "")

	w.runScript(0, "gnt-node promote node4; gnt-node demote node4; echo second-of-db | gnt-cluster secret set db")
	w.wantKnown(remaining.KnownSecret, "db", "")
	says(t, w.runScript(0, "echo first-of-db | gnt-cluster secret set db"), "a secret that a former master candidate knows")
	w.wantKnown(remaining.KnownSecret, "former master candidate", "listed")
}

// TestG4KnownAPIKeysAreListed: node4 is listed for the site's own key exactly while a TLS client gets that
// key from the remote API.
func TestG4KnownAPIKeysAreListed(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	cd := "cd " + t.TempDir() + "; umask 077; "
	w.undo("gnt-cluster rapi-user remove wall; gnt-cluster renew-crypto -f --new-rapi-certificate")
	w.runScript(0, cd+`for name in first second; do
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout $name.key -subj /CN=api -days 300 -out $name.crt
cat $name.crt $name.key >$name.pem
done
echo 'a good password' >password; gnt-cluster rapi-user add wall --permission read --password-file password`)

	install := func(name string) {
		t.Helper()
		w.runScript(0, cd+"gnt-cluster renew-crypto --rapi-certificate "+name+".pem")
		master := w.FindNode(w.FindMaster())
		w.WaitUntil("the API serves the key "+name, func(ctx context.Context) error {
			r, err := w.Sh(ctx, master.Name, "sh", "-c", fmt.Sprintf(
				`%stest "$(openssl s_client -connect %s:5080 </dev/null | openssl x509 -noout -pubkey)" = "$(openssl pkey -pubout -in %s.key)"`,
				cd, master.Address, name))
			if err != nil {
				return err
			}
			return r.Want(0)
		})
	}

	const ownKey, caKey = "the key of your own certificate for the remote API", "the key of the cluster's CA"
	install("first")
	w.runScript(0, "gnt-node promote node4")
	says(t, w.runScript(0, "gnt-node demote --dry-run node4"), ownKey, caKey)
	says(t, w.runScript(0, "gnt-node demote node4"), "it knows ", ownKey, caKey)
	w.wantKnown(remaining.KnownRAPIKey, "node4", listedNotice)
	w.wantKnown(remaining.KnownClusterCA, "node4", listedNotice)
	w.WaitUntilIdle()
	w.wantNoFindings()
	w.runScript(0, "gnt-cluster status")

	install("second")
	w.wantKnown(remaining.KnownRAPIKey, "node4", "")
	says(t, w.runScript(0, cd+"gnt-cluster renew-crypto --dry-run --rapi-certificate first.pem"), ownKey)
	install("first")
	w.wantKnown(remaining.KnownRAPIKey, "node4", listedNotice)

	const deletion = "deletes your own certificate for the remote API"
	says(t, w.runScript(0, "gnt-cluster renew-crypto --all --dry-run"), deletion)
	says(t, w.runScript(0, "echo n | gnt-cluster renew-crypto --all || true"), deletion, "Declined")

	w.runScript(0, cd+"gnt-cluster renew-crypto -f --all --rapi-certificate second.pem")
	w.wantKnown(remaining.KnownClusterCA, "node4", "")
	w.wantKnown(remaining.KnownRAPIKey, "node4", "")
}
