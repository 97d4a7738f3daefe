package core

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
	"rolekey/tools/console/termtest"
)

// TestFollowOnATerminal: the progress is one updated line. Log lines and the result stay.
func TestFollowOnATerminal(t *testing.T) {
	var b bytes.Buffer
	s := console.NewTerminal(&b, func() int { return 60 })
	f := NewFollower(s, 7)
	j := &JobState{jobresult.Job{Status: "queued"}}
	f.Update(j)
	j.Status = "running"
	for i := range 3 {
		f.Line(wire.LogEntry{Text: fmt.Sprintf("line %d", i)})
		j.Progress = append(j.Progress, wire.Progress{Text: fmt.Sprintf("effective on %d of 3 nodes", i+1)})
		f.Progress(j.Progress[i])
		f.Update(j)
		got := termtest.Render(b.String(), 60)
		if last := got[len(got)-1]; last != fmt.Sprintf("Job 7: running: effective on %d of 3 nodes", i+1) {
			t.Errorf("%q", got)
		}
	}
	j.Status = "success"
	f.Update(j)
	got := termtest.Render(b.String(), 60)
	if len(got) != 5 || !strings.HasSuffix(got[2], " line 2") || got[3] != "effective on 3 of 3 nodes" || got[4] != "" {
		t.Errorf("%q", got)
	}
}
