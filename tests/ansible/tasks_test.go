package ansible

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// anyCommand matches a task that starts a program or asks.
var anyCommand = regexp.MustCompile(`(?m)^[ -]*(?:[\w.]+\.)?(?:command|shell|raw|script|expect|pause|action|local_action):`)

// TestNoTaskCanAsk: one task runs all commands, and its standard input is never Ansible's terminal.
func TestNoTaskCanAsk(t *testing.T) {
	files, err := filepath.Glob("../../tools/ansible/rolekey/tasks/*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		text, want := readFile(t, file), 0
		if filepath.Base(file) == "run.yml" {
			want = 1
			if !strings.Contains(text, `if _rolekey_input else 'exec "$@" </dev/null'`) {
				t.Errorf("%s: a command without input has Ansible's own", file)
			}
		}
		if got := anyCommand.FindAllString(text, -1); len(got) != want {
			t.Errorf("%s has %q: commands belong into run.yml", file, got)
		}
	}
}
