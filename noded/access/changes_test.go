package access

import (
	"context"
	"os"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

func TestStampFollowsPrivilegedAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in virtual time, no read is late
		at := writeFiles(t, map[string]string{"/etc/passwd": formatPasswd("carol", "git"), "/etc/group": "sudo:x:27:carol\n", "/home/git": ""})
		var s Accounts
		s.Search(t.Context(), AccountsQuery{
			Paths:       at,
			IsPersonKey: func(cluster.SSHKey) bool { return false },
			ListFiles: func(_ context.Context, a sshkeys.Account, _ []string) ([]string, error) {
				return []string{at.In(a.Home)}, nil
			},
		})

		for path, want := range map[string]bool{"/home/git": false, "/home/carol": true, "/etc/group": true} {
			before := s.FingerprintFiles(t.Context(), at)
			if err := os.WriteFile(at.In(path), []byte("# changed\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := s.FingerprintFiles(t.Context(), at) != before; got != want {
				t.Errorf("a change of %s changes the stamp: %t, want %t", path, got, want)
			}
		}
	})
}
