package engine

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestLongLogSaysWhatIsGone: what the state would drop is counted in the log.
func TestLongLogSaysWhatIsGone(t *testing.T) {
	for _, c := range []struct{ lines, size, gone int }{
		{10, 100, 0},
		{state.MaxLogEntries, 10, 0},
		{state.MaxLogEntries + 5, 10, 6}, // with the one whose place the count takes
		{300, 1 << 10, 300 - 256 + 1},
		{1, 2 * state.MaxLogBytes, 0}, // the state clips it
	} {
		log := make([]state.LogLine, c.lines)
		for i := range log {
			log[i].Text = fmt.Sprintf("%0*d", c.size, i)
		}
		kept := keepNewestLines(log)
		want := log[max(0, c.gone-1)]
		if c.gone > 0 {
			want.Text = fmt.Sprintf("  - NOTICE: %d earlier lines are left out: there are too many.", c.gone)
		}
		if len(kept) != c.lines-max(0, c.gone-1) || kept[0] != want || kept[len(kept)-1] != log[c.lines-1] && c.gone > 0 || strings.Contains(log[0].Text, "NOTICE") {
			t.Errorf("%d lines of %d bytes: %d are left, the first: %.80q", c.lines, c.size, len(kept), kept[0].Text)
		}
	}
}

// TestUnreachableNodesFitOneEntry: those that are not named are counted, with the
// latest of their times.
func TestUnreachableNodesFitOneEntry(t *testing.T) {
	var list []state.Unreachable
	for i := range state.MaxNodes {
		until := statetest.Epoch.AddDate(0, 0, i)
		list = append(list, state.Unreachable{Node: fmt.Sprintf("%0253d", i), RPCUntil: &until})
	}
	short := shortenUnreachable(list)
	last := short[len(short)-1]
	if size := MeasureJSON(short); size > maxUnreachable+2000 || !strings.HasSuffix(last.Node, " more nodes") || last.RPCUntil != list[len(list)-1].RPCUntil || last.SSHUntil != nil {
		t.Errorf("%d bytes, the last one: %+v", size, last)
	}
	if got := shortenUnreachable(list[:3]); len(got) != 3 || got[2].Node != list[2].Node {
		t.Errorf("a short list is changed: %v", got)
	}
}

func TestLongLinesEndBetweenWords(t *testing.T) {
	for pad := range len("edit ") {
		var r Run
		text := strings.Repeat("x", pad) + strings.Repeat(" edit", state.MaxLogText)
		r.Log(text)
		r.AddProgress("%s", text)
		for _, line := range []string{r.Update.Log[0].Text, r.Update.Progress[0]} {
			words := strings.Fields(line)
			if mark := words[len(words)-1]; len(line) > state.MaxLogText || words[len(words)-2] != "edit" || strings.ContainsAny(mark, "edit") {
				t.Errorf("a line of %d bytes ends with %q", len(line), line[len(line)-20:])
			}
		}
	}
}
