package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/noded/sshdtest"
	"rolekey/tests/harness/suite"
)

// TestPackageSaysWhoseKeysGo: before a removal, and when a purge deletes their lines.
func TestPackageSaysWhoseKeysGo(t *testing.T) {
	suite.RequirePrograms(t, "ssh-keygen")
	key := func() string { return keyText(sshdtest.NewKey(t).PublicKey()) }
	line := func(name string) string {
		return `expiry-time="20970123014400Z" ` + key() + " rolekey:person:" + name + "\n"
	}
	block, own := blockBegin+line("bob")+line("alice")+line("bob")+blockEnd, key()+" emergency\n"
	for _, c := range []struct {
		command, keys, text string
		said                bool
	}{
		{"say_whose_keys_go", block, ": alice, bob\nTo keep them", true},
		{"say_whose_keys_go", own, "administrators", false},
		{`clean "$keys"`, block + own, "keys: alice, bob\n", true},
		{`clean "$keys"`, block, "deleted", false},
	} {
		path := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(path, []byte(c.keys), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("sh", "-s", "no-action")
		cmd.Stdin = strings.NewReader(read(t, "package/functions.sh") + read(t, "package/deb/postrm") + `key_files() { echo "$keys"; }` + "\n" + c.command)
		cmd.Env = append(os.Environ(), "keys="+path)
		if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), c.text) != c.said {
			t.Errorf("%s: %v: %s", c.command, err, out)
		}
	}
}
