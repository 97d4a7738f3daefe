package noded

import (
	"testing"

	"rolekey/tests/harness/hints"
	"rolekey/tests/harness/suite"
	"rolekey/tools/console"
)

// TestHintedCommandsExist: every noded command in a hint or in the documentation exists, and
// has the given options and number of arguments.
func TestHintedCommandsExist(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	texts, err := hints.Texts("../..")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := hints.Pages("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range append(texts, pages...) {
		for _, wrong := range hints.Check(rootCommand(console.Streams{}), text.Text) {
			t.Errorf("%s: %s", text.Where, wrong)
		}
	}
}
