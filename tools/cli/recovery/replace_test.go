package recovery

import (
	"os"
	"testing"

	"rolekey/tools/cli/clitest"
)

func TestBackupReplacesNoKey(t *testing.T) {
	path, key := clitest.WriteKeyPair(t)
	private, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	public, _ := clitest.FormatPublicKey(t, key)
	replaced := map[string]bool{
		"": true, "notes\n": true, "age-encryption.org/v1\n-> X25519 AAAA\n": true,
		string(private): false, "-----BEGIN AGE ENCRYPTED FILE-----\n": false,
		"-----BEGIN PGP MESSAGE-----\n": false, "-----BEGIN PGP PUBLIC KEY BLOCK-----\n": false,
	}
	for _, text := range clitest.EncodeAsEditors(public + "\n") {
		replaced[text] = false
	}
	for text, want := range replaced {
		path := clitest.WriteFile(t, "file", text)
		if err := checkReplaceable(path, false); (err == nil) != want {
			t.Errorf("%.40q: %v, want it replaced: %t", text, err, want)
		}
		if checkReplaceable(path, true) == nil || checkReplaceable(path+".new", true) != nil {
			t.Errorf("%.40q: --identity must protect existing files, and only those", text)
		}
	}
}
