package access

import (
	"testing"

	"rolekey/rpc"
)

func TestRemedySparesGaneti(t *testing.T) {
	l := rpc.Leftover{Session: "7", Processes: []rpc.LeftoverProcess{{PID: 40}, {PID: -1}, {PID: 1}, {PID: 41}}}
	if got := adviseStop(l); got != "for p in 40 41; do grep -qsF /session-7.scope /proc/$p/cgroup && systemctl stop session-7.scope; done" {
		t.Errorf("without Ganeti: %q", got)
	}
	l.HasGaneti = true
	if got := adviseStop(l); got != "for p in 40 41; do grep -qsF /session-7.scope /proc/$p/cgroup && kill -KILL $p; done" {
		t.Errorf("with Ganeti: %q", got)
	}
}
