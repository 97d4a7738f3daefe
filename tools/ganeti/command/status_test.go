package command

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/tools/ganeti/status"
)

func TestStatusNamesOmittedChecks(t *testing.T) {
	for _, c := range []struct {
		asJSON bool
		text   string
	}{
		{false, "Notcheckedinthismode:emergencykeysandmachinekeys."},
		{true, `"not_checked":["emergencykeys","machinekeys"]`},
	} {
		for _, mode := range []cluster.GanetiMode{cluster.GanetiFull, cluster.GanetiPeopleOnly} {
			var out strings.Builder
			var r status.Report
			r.View.Record.Mode = mode
			a := &app{Out: &safetext.Writer{Out: &out}, asJSON: c.asJSON}
			err := a.printStatus(r, "node1")

			withoutSpaces := strings.Join(strings.Fields(out.String()), "")
			if want := mode == cluster.GanetiPeopleOnly; err != nil || strings.Contains(withoutSpaces, c.text) != want {
				t.Errorf("mode %s: got %v and %s; want no error, and omitted checks: %t", mode, err, &out, want)
			}
		}
	}
}
