package sshd

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"
	"time"

	"rolekey/tests/harness/suite"
)

// TestSettingsEndWithTheirInputs asks a real sshd. The settings are read again after each change, and
// only then.
func TestSettingsEndWithTheirInputs(t *testing.T) {
	suite.Require(t, suite.Slow)
	write := func(path, text string) {
		t.Helper()
		epoch := time.Unix(1, 0) // as after a copy that preserves times
		for _, err := range []error{os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644), os.Chtimes(path, epoch, epoch)} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	revoked := filepath.Join(t.TempDir(), "revoked")
	write(revoked, "# one\n")
	s := startServer(t, "RevokedKeys "+revoked)
	// Without a public host key, the settings are never kept.
	hostKey := newPublicKey(t, "ed25519", 0)
	write(s.found.conf.HostKey[0]+".pub", hostKey.Type+" "+base64.StdEncoding.EncodeToString(hostKey.Blob)+"\n")

	readAnswer := func() int {
		t.Helper()
		set, err := s.Current(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return set.Answer
	}

	for _, c := range []struct{ name, path, text string }{
		{"a list of revoked keys with the same size and time", revoked, "# two\n"},
		{"a locked password", s.cfg.Paths.In("/etc/shadow"), s.found.Account.Name + ":!:1::::::\n"},
	} {
		before := readAnswer()
		if got := readAnswer(); got != before {
			t.Fatalf("without a change: got answer %d, want %d", got, before)
		}
		write(c.path, c.text)
		if readAnswer() == before {
			t.Errorf("%s: the settings were not read again", c.name)
		}
	}
}
