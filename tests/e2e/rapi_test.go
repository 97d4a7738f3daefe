package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestRAPI: a user with a password and an administrator with a certificate use the
// cluster remotely, with exactly the rights that they have at that moment. A candidate
// that is not the master answers reads, and names the master for changes.
func TestRAPI(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master, other := w.FindMaster(), ""
	for _, n := range w.ListNodes()[:3] {
		if n.Name != master {
			other = n.Name
		}
	}
	home := t.TempDir()
	w.undo("gnt-cluster admin remove --yes-do-it alice; gnt-cluster rapi-user remove amy")
	w.script(master, `umask 077; cd `+home+`
printf 'a good password\n' >pw
gnt-cluster rapi-user add amy --permission write --password-file pw
openssl ecparam -name prime256v1 -genkey -noout -out alice.key
openssl req -new -key alice.key -subj /CN=alice -out alice.csr
gnt-cluster admin add alice --csr alice.csr >alice.pem`)
	curl := `curl -s --cacert "$ROLEKEY_ROOT"/var/lib/rolekey/node/ca.pem -u amy:%s https://%s:5080%s`
	get := func(password, node, path string) string {
		return w.script(master, fmt.Sprintf(curl, password, w.FindNode(node).Address, path))
	}
	if out := get("'a good password'", master, "/version"); strings.TrimSpace(out) != "2" {
		t.Errorf("version: %q", out)
	}
	w.WaitUntil("the other candidate knows the user", func(context.Context) error {
		if out := get("'a good password'", other, "/2/nodes"); !strings.Contains(out, "node5.example") {
			return fmt.Errorf("nodes: %q", out)
		}
		return nil
	})
	if out := get("wrong", master, "/2/info"); !strings.Contains(out, `"code":401`) {
		t.Errorf("a wrong password: %q", out)
	}
	if out := get(`'a good password' -X PUT -H 'Content-Type: application/json' -d '"drained"'`, other, "/2/nodes/node5.example/role"); !strings.Contains(out, master) {
		t.Errorf("a change on %s does not name the master: %q", other, out)
	}
	w.refusesWhenCutOff(other, func() string {
		return w.script(other, fmt.Sprintf(curl, "'a good password'", w.FindNode(other).Address, "/2/nodes"))
	})
	w.WaitUntilIdle()
	master = w.FindMaster() // the cut lasts a lease, in which a busy machine may cause an election
	far := fmt.Sprintf(`cd %s && %%s --rapi https://%s --cert alice.pem --key alice.key `, home, w.FindNode(master).Address)
	if out := w.script(master, fmt.Sprintf(far, "gnt-node")+"list --no-headers -o name"); !strings.Contains(out, "node4.example") {
		t.Errorf("from afar: %q", out)
	}
	if out := w.script(master, fmt.Sprintf(far, "gnt-cluster")+"ssh-config --jump node1"); !strings.Contains(out, "\nHost node4.example node4\n") {
		t.Errorf("ssh-config from afar: %q", out)
	}
	w.script(master, fmt.Sprintf(far, "gnt-node")+"modify -C yes node4.example")
	w.script(master, fmt.Sprintf(far, "gnt-node")+"modify -C no node4.example")
	if jobs := w.script(master, "gnt-job list --no-headers --separator=, -o person,summary"); !strings.Contains(jobs, "alice,NODE_SET_PARAMS") {
		t.Errorf("no job names the owner of the certificate:\n%s", jobs)
	}
	w.script(master, "gnt-cluster admin remove alice; gnt-cluster rapi-user remove amy")
	if r, err := w.Sh(w.Ctx, master, "sh", "-c", fmt.Sprintf(far, "gnt-node")+"list"); err == nil && r.Code == 0 {
		t.Error("a removed administrator is served")
	}
	if out := get("'a good password'", master, "/2/info"); !strings.Contains(out, `"code":401`) {
		t.Errorf("a removed user: %q", out)
	}
	w.VerifyCluster()
}

// refusesWhenCutOff: a candidate that is cut off cannot learn of removed users. It
// refuses all remote calls once its lease has ended, until it has contact again.
func (w *world) refusesWhenCutOff(node string, ask func() string) {
	w.T.Helper()
	if st, err := w.State(w.Ctx); err != nil || !st.Namespaces {
		return // nothing can be cut here
	}
	says := func(what string) func(context.Context) error {
		return func(context.Context) error {
			if out := ask(); !strings.Contains(out, what) {
				return fmt.Errorf("it says %.200q", out)
			}
			return nil
		}
	}
	w.Check(w.Partition(w.Ctx, node))
	w.WaitUntil("the candidate that is cut off refuses", says(`"reason":"map_stale"`))
	w.Check(w.Heal(w.Ctx))
	w.WaitUntil("it serves again", says("node5.example"))
}

// script runs a shell script on a node, which must succeed, and returns its output.
func (w *world) script(node, text string) string {
	w.T.Helper()
	r := w.WantExit(0, node, "sh", "-e", "-c", text)
	return r.Stdout
}
