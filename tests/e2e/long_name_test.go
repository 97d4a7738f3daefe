package e2e

import (
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestG4LongestName: every change of role works for a node with the longest possible
// name.
func TestG4LongestName(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	label := strings.Repeat("n", 63)
	long := strings.Join([]string{label, label, label, strings.Repeat("p", 61)}, ".")
	short := w.FindNode("node4").Name
	w.admin(0, "gnt-node", "rename", short, long)
	defer w.admin(0, "gnt-node", "rename", long, short)
	for _, change := range [][]string{{"-C", "yes"}, {"-C", "no"}, {"-D", "yes"}, {"-D", "no"}, {"-O", "yes"}, {"-O", "no"}} {
		w.admin(0, append([]string{"gnt-node", "modify", long}, change...)...)
	}
	w.WaitUntilIdle()
}
