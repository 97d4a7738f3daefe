package services

import (
	"testing"

	"rolekey/noded/units"
	"rolekey/rpc"
)

// idleUnits have no reload that is due.
type idleUnits struct{ Units }

func (idleUnits) State() []rpc.UnitReport { return nil }

// A Follower without a Tracker does not hide that it restarts nothing.
func TestRestartWithoutTrackerIsReported(t *testing.T) {
	r := &reloadsOnly{Units: idleUnits{}}
	r.TrackGrants(units.Grant{Unit: "web.service"}, units.Grant{Unit: "db.service", Restart: true})
	if got, _ := r.ReportUnits(); len(got) != 1 || got[0].Unit != "db.service" || got[0].Problem == "" || got[0].Pending {
		t.Errorf("got %+v", got)
	}
}
