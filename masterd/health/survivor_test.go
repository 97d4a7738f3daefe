package health

import (
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/state"
)

func TestSurvivorIsWarnedBeforeItIsAddedAgain(t *testing.T) {
	s := &state.State{Recovered: new(state.Recovered)}
	s.Recovered.Unconfirmed.Epoch = 2
	for _, silence := range []Silence{NothingListens, OtherMachine} {
		text := textform.FormatRemedies(silence.ListAllRemedies(s, &state.Node{Name: "node2"}, finding.Remedy{}))
		if before, _, _ := strings.Cut(text, "--readd"); !strings.Contains(before, "If you find a survivor later") {
			t.Errorf("silence %d: the runbook does not come first: %s", silence, text)
		}
	}
}
