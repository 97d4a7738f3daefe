package jobrun

import (
	"bytes"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
)

// TestLateNodesAndOptionsThatActOnce: the report does not contradict the job's order to repeat the command.
func TestLateNodesAndOptionsThatActOnce(t *testing.T) {
	var said bytes.Buffer
	a := &core.App{Notes: &said}
	_ = reportLateNodes(a, []wire.Unreachable{{Node: "node2"}}, DescribeAnswer, "unmanaged-too") // it is ExitPending
	if got := said.String(); strings.Contains(got, "need not") || !strings.Contains(got, "except for --unmanaged-too: repeat the command") {
		t.Errorf("%q", got)
	}
}
