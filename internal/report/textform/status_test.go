package textform

import "testing"

func TestObstacleKeepsItsForm(t *testing.T) {
	for line, want := range map[string][2]string{"a; b": {"a; b", ""}, "a; remedy: b; c": {"a", "b; c"}} {
		if got := FormatObstacle(want[0], want[1]); got != line {
			t.Errorf("formatted %q, want %q", got, line)
		}
		if text, remedy := ParseObstacle(line); [2]string{text, remedy} != want {
			t.Errorf("%q is parsed as %q and %q", line, text, remedy)
		}
	}
}

func TestSyncReadsJobs(t *testing.T) {
	if got := DropJobHint("it failed\nhint: repeat it"); got != "it failed" {
		t.Errorf("the message is %q", got)
	}
	if !IsGanetiSyncActor("ganeti sync (RAPI)") || IsGanetiSyncActor("root (local socket)") {
		t.Error("the actor of sync is not told from root")
	}
}
