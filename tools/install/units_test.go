// Package install holds what is installed beside the programs; here are its tests.
package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestMissingFolders: a unit starts even if a folder that it names was deleted.
func TestMissingFolders(t *testing.T) {
	for _, unit := range []string{"rolekey-noded.service", "rolekey-masterd.service"} {
		text := read(t, unit)
		if !strings.Contains(text, "\nExecStartPre=-+/bin/systemd-tmpfiles --create rolekey.conf\n") {
			t.Errorf("%s does not make its directories", unit)
		}
		for line := range strings.Lines(text) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			if !strings.HasSuffix(key, "Paths") {
				continue
			}
			for path := range strings.FieldsSeq(value) {
				if !strings.HasPrefix(path, "-") {
					t.Errorf("%s: %s=%s keeps the daemon from starting if it is missing", unit, key, path)
				}
			}
		}
	}
}

// TestSyncCanRunKnownHostsCommand: root's ssh calls initgroups(3) before it runs the command that prints
// a pinned host key. If that fails, the timer reaches no other node.
func TestSyncCanRunKnownHostsCommand(t *testing.T) {
	if !regexp.MustCompile(`(?m)^CapabilityBoundingSet=.*\bCAP_SETGID\b`).MatchString(read(t, "rolekey-ganeti.service")) {
		t.Error("rolekey-ganeti.service lacks CAP_SETGID")
	}
}

func TestUnitsAreValid(t *testing.T) {
	suite.RequirePrograms(t, "systemd-analyze")
	dir := t.TempDir()
	args := []string{"verify", "--man=no"}
	for _, name := range []string{"noded", "masterd"} {
		path := filepath.Join(dir, "rolekey-"+name+".service")
		text := strings.ReplaceAll(read(t, filepath.Base(path)), "@SBINDIR@/"+name, "/bin/true")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, path)
	}
	for _, kind := range []string{"service", "timer", "path"} {
		path := filepath.Join(dir, "rolekey-ganeti."+kind)
		text := strings.ReplaceAll(read(t, filepath.Base(path)), "@SBINDIR@/rolekey", "/bin/true")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, path)
	}
	if out, err := exec.Command("systemd-analyze", args...).CombinedOutput(); err != nil || strings.Contains(string(out), "rolekey") {
		t.Errorf("%v: %s", err, out)
	}
}

// oldSystemctl accepts only the options that all versions have.
const oldSystemctl = `#!/bin/sh
case "$*" in
"--quiet is-active "*) [ "$3" != "$IDLE" ] ;;
"reload "*) echo "$2" >>"$TOLD"; [ "$2" != "$BROKEN" ] ;;
*) echo "systemctl: unrecognized option: $*" >&2; exit 1 ;;
esac
`

// TestLogrotate: after a rotation, a running daemon opens its file again. If that fails, logrotate fails, too.
func TestLogrotate(t *testing.T) {
	for _, daemon := range []string{"noded", "masterd"} {
		_, rule, _ := strings.Cut(read(t, "logrotate.conf"), "/"+daemon+"-audit.log {\n")
		_, script, _ := strings.Cut(rule, "postrotate\n")
		script, _, found := strings.Cut(script, "endscript")
		if !found {
			t.Fatalf("no script for %s", daemon)
		}

		unit := "rolekey-" + daemon
		for _, c := range []struct {
			idle, broken, told string
			ok                 bool
		}{
			{"", "", unit, true},
			{unit, "", "", true},
			{"", unit, unit, false},
		} {
			dir := t.TempDir()
			told, log := filepath.Join(dir, "told"), filepath.Join(dir, "log")
			for path, text := range map[string]string{filepath.Join(dir, "systemctl"): oldSystemctl, told: "", log: "new", log + ".1": "old"} {
				if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
					t.Fatal(err)
				}
			}

			cmd := exec.Command("/bin/sh", "-c", script, "logrotate_script", log, log+".1")
			cmd.Env = []string{"PATH=" + dir + ":/bin:/usr/bin", "IDLE=" + c.idle, "BROKEN=" + c.broken, "TOLD=" + told}
			out, err := cmd.CombinedOutput()
			if got := strings.TrimSpace(read(t, told)); got != c.told || (err == nil) != c.ok || read(t, log) != "new" {
				t.Errorf("%+v: told %q, left %q in the log, %v, %s", c, got, read(t, log), err, out)
			}
		}
	}
}
