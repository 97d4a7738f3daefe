package logins

import (
	"os"
	"path/filepath"
	"testing"
)

// sshd gives its file one name. With a second one, two logins could each take it for their own.
func TestG4LinkedAuthFileIsNotIntact(t *testing.T) {
	for _, linked := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "sshauth")
		err := os.WriteFile(path, []byte("password\n"), 0o600)
		if err == nil && linked {
			err = os.Link(path, path+".link")
		}
		if err != nil {
			t.Fatal(err)
		}
		f, err := readAuthFile(path, os.Geteuid())
		if err != nil {
			t.Fatal(err)
		}
		paused := f.changed.Sub(f.created) >= clockSlack // then it counts as changed afterwards
		if want := !linked && !paused; f.intact != want {
			t.Errorf("linked: %t; intact: %t, want %t", linked, f.intact, want)
		}
	}
}
