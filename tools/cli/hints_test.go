package cli

import (
	"io"
	"testing"

	"rolekey/internal/testing/hints"
	"rolekey/internal/testing/suite"
	"rolekey/tools/internal/cli/core"
)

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
