package access

import (
	"testing"

	"rolekey/rpc"
)

func TestRemedySparesGaneti(t *testing.T) {
	l := rpc.Leftover{Session: "7", Processes: []rpc.LeftoverProcess{{PID: 40}, {PID: -1}, {PID: 1}, {PID: 41}}}
	if got := adviseStop(l); got != "systemctl stop session-7.scope" {
		t.Errorf("without Ganeti: %q", got)
	}
	l.HasGaneti = true
	if got := adviseStop(l); got != "kill -KILL 40 41" {
		t.Errorf("with Ganeti: %q", got)
	}
}
