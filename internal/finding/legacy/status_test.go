package legacy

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
