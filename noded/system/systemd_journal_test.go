package system

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"rolekey/internal/paths"
)

// With --grep, journalctl exits with 1 both if nothing matches and if it fails.
func TestExitStatusOfGrep(t *testing.T) {
	printLogin := "echo '" + string(encodeEntry(nil)) + "'"
	for name, c := range map[string]struct {
		withGrep, without string
		logins            int
		fails             bool
	}{
		"a match":       {withGrep: printLogin, without: "exit 2", logins: 1},
		"no match":      {withGrep: "exit 1", without: "exit 2"},
		"no PCRE2":      {withGrep: "echo unsupported >&2; exit 1", without: printLogin, logins: 1},
		"only warnings": {withGrep: "echo truncated >&2; exit 1", without: "echo truncated >&2"},
		"a failure":     {withGrep: "echo denied >&2; exit 1", without: "echo denied >&2; exit 1", fails: true},
		"a late error":  {withGrep: printLogin + "; exit 1", without: printLogin, logins: 1, fails: true},
		"killed":        {withGrep: "kill $$", without: "true", fails: true},
	} {
		at := paths.Layout{Root: t.TempDir()}
		script := "#!/bin/sh\ncase \"$*\" in\n*--grep*) " + c.withGrep + " ;;\n*) " + c.without + " ;;\nesac\n"
		err := errors.Join(os.MkdirAll(at.In("/run/systemd/system"), 0o700), os.Mkdir(at.In("/bin"), 0o700))
		if err = errors.Join(err, os.WriteFile(filepath.Join(at.In("/bin"), "journalctl"), []byte(script), 0o700)); err != nil {
			t.Fatal(err)
		}

		logins := 0
		err = (&Systemd{at: at}).ReadLogins(t.Context(), Mark{Boot: "b1"}, func(Login) { logins++ })
		if logins != c.logins || (err != nil) != c.fails {
			t.Errorf("%s: got %d logins and the error %v, want %d and an error: %t", name, logins, err, c.logins, c.fails)
		}
	}
}
