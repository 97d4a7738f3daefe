package sshcommand

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"rolekey/internal/paths"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
)

// TestHintsFitTheRelease: Include would keep an sshd before 8.2 from starting.
func TestHintsFitTheRelease(t *testing.T) {
	for version, want := range map[string][2]string{
		"OpenSSH_8.0p1": {"beginning of sshd_config: ExposeAuthInfo yes", "--ssh-authorize=file"},
		"OpenSSH_8.2p1": {"its beginning: Include ", "its beginning: Include "},
	} {
		at := paths.Layout{Root: t.TempDir()}
		program, answer := filepath.Join(at.Root, "sshd"), filepath.Join(at.Root, "answer")
		if err := os.WriteFile(answer, []byte("exposeauthinfo no\nauthorizedkeysfile .ssh/authorized_keys\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		sshdtest.Program(t, program, version, answer)
		c := New(Config{Paths: at, SSHD: sshd.New(sshd.Config{Paths: at, Overrides: sshd.Overrides{SSHD: program}, Log: zap.NewNop()})})
		for i, err := range []error{c.CheckAuthInfo(t.Context()), c.explainUnread(t.Context(), at.SSHDDropIn())} {
			if err == nil || !strings.Contains(err.Error(), want[i]) {
				t.Errorf("%s: %v, want %q", version, err, want[i])
			}
		}
	}
}

// TestJournalSufficesWithoutInclude: only a journal that has the logins makes the error a note.
func TestJournalSufficesWithoutInclude(t *testing.T) {
	for _, c := range []struct {
		journal, level string
		isNote         bool
	}{{"echo {}", "INFO", true}, {"echo {}", "QUIET", false}, {"true", "INFO", false}, {"false", "INFO", false}} {
		at := paths.Layout{Root: t.TempDir()}
		answer := []byte("exposeauthinfo no\nauthorizedkeysfile .ssh/a\nloglevel " + c.level + "\n")
		if err := errors.Join(os.MkdirAll(at.In("/run/systemd/system"), 0o700), os.Mkdir(at.In("/bin"), 0o700), os.WriteFile(at.In("/answer"), answer, 0o600)); err != nil {
			t.Fatal(err)
		}
		sshdtest.WriteScript(t, at.In("/bin/journalctl"), "#!/bin/sh\n"+c.journal)
		sshdtest.Program(t, at.In("/sshd"), "OpenSSH_8.0p1", at.In("/answer"))
		server := sshd.New(sshd.Config{Paths: at, Overrides: sshd.Overrides{SSHD: at.In("/sshd")}, Log: zap.NewNop()})
		if err := New(Config{Paths: at, SSHD: server}).CheckAuthInfo(t.Context()); err == nil || fault.HasCode(err, fault.JournalOnly) != c.isNote {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
