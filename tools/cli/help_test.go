package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"rolekey/tests/harness/hints"
	"rolekey/tests/harness/suite"
	"rolekey/tools/cli/core"
)

// Help, version and completion work on every machine. Every command has a description and
// an example.
func TestHelp(t *testing.T) {
	m := newMachine(t)
	for name, p := range map[string]Program{"gnt-cluster": Cluster, "gnt-node": Node, "gnt-job": Job} {
		if out := m.want(p, "--version"); !strings.HasPrefix(out, name+" (Rolekey) ") {
			t.Errorf("--version: %q", out)
		}
		if out := m.want(p, "completion", "bash"); !strings.Contains(out, name) {
			t.Errorf("completion: %.80q", out)
		}
		m.fail(ExitFailed, "Usage:", p)
		m.fail(ExitFailed, "unknown command \"nosuch\"", p, "nosuch")
		m.fail(ExitFailed, "unknown flag: --nosuch", p, "--nosuch")
		checkHelp(t, p(&app{}))
	}
}

func checkHelp(t *testing.T, cmd *cobra.Command) {
	t.Helper()
	if cmd.Short == "" || cmd.Example == "" && cmd.Name() != "version" {
		t.Errorf("%s has no text or no example", cmd.CommandPath())
	}
	for _, c := range cmd.Commands() {
		checkHelp(t, c)
	}
}

// TestHintedCommandsExist: every command in a hint or in the documentation exists, and has
// the given options and number of arguments.
func TestHintedCommandsExist(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	texts, err := hints.Texts("../..")
	if err != nil || len(texts) < 1000 {
		t.Fatalf("%d texts, %v", len(texts), err)
	}
	pages, err := hints.Pages("../..")
	if err != nil || len(pages) < 100 {
		t.Fatalf("%d examples in the documentation, %v", len(pages), err)
	}
	texts = append(texts, pages...)
	for _, program := range []Program{Cluster, Node, Job} {
		a := &app{core.App{Out: io.Discard, Err: io.Discard}}
		cmd := program(a)
		a.prepareProgram(cmd)
		for _, text := range texts {
			for _, wrong := range hints.Check(cmd, text.Text) {
				t.Errorf("%s: %s", text.Where, wrong)
			}
		}
	}
}
