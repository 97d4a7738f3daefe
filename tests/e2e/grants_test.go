package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// TestG10GrantsNeedRoot: whoever has all rights in the remote API gives no node a secret, neither
// directly nor by a tag. Root does, and takes it away at once.
func TestG10GrantsNeedRoot(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindMaster()
	home := t.TempDir()
	w.undo("gnt-node remove-tags node5 web; echo '# none' | gnt-cluster grants apply -; gnt-cluster secret remove token; gnt-cluster admin remove --yes-do-it dora")
	w.script(master, `umask 077; cd `+home+`
openssl ecparam -name prime256v1 -genkey -noout -out dora.key
openssl req -new -key dora.key -subj /CN=dora -out dora.csr
gnt-cluster admin add dora --csr dora.csr >dora.pem
printf '[grant.token]\nto = ["tag:web"]\nsecret = "token"\n' | gnt-cluster grants apply -
echo hunter2 | gnt-cluster secret set token`)
	far := fmt.Sprintf(`cd %s; far="--rapi https://%s --cert dora.pem --key dora.key"; `, home, w.FindNode(master).Address)
	for _, command := range []string{
		"echo '# none' | gnt-cluster grants apply $far --dry-run -", "echo x | gnt-cluster secret set token $far",
		"gnt-cluster secret remove token $far", "gnt-cluster grants confirm $far",
	} {
		if r, err := w.Sh(w.Ctx, master, "sh", "-c", far+command); err != nil || r.Code != 1 || !strings.Contains(r.Stderr, "not changed over the remote API") {
			t.Errorf("%s: %v: exit code %d\n%s", command, err, r.Code, r.Stderr)
		}
	}
	w.script(master, far+"gnt-node add-tags $far node5 web")
	w.WantAgreement(agreement.Failure{Node: "node5", Text: "withheld"})
	file := filepath.Join(paths.Layout{Root: w.FindNode("node5").Root}.GrantsDir(), "token", "secret")
	if r := w.admin(1, "gnt-cluster", "grants", "status", "node5"); !strings.Contains(r.Stdout, "withheld") {
		t.Errorf("status: %s", r.Stdout)
	}
	if _, err := os.Lstat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a tag gave node5 the secret: %v", err)
	}
	w.admin(0, "gnt-cluster", "grants", "confirm", "node5")
	w.WaitUntil("node5 has the secret", func(context.Context) error {
		if text, err := os.ReadFile(file); err != nil || string(text) != "hunter2" {
			return fmt.Errorf("%v: %q", err, text)
		}
		return nil
	})
	w.admin(0, "gnt-cluster", "grants", "status")
	w.script(master, far+"gnt-node remove-tags $far node5 web")
	if _, err := os.Lstat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("node5 keeps the secret without the tag: %v", err)
	}
	w.script(master, "echo '# none' | gnt-cluster grants apply -; gnt-cluster secret remove token; gnt-cluster admin remove dora")
	w.VerifyCluster()
}
