package leader

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// countedReports answers each request with an empty report for one map, and counts the requests.
type countedReports struct {
	nobody
	version cluster.Version
	count   int
}

func (c *countedReports) FetchAccess(context.Context, cluster.NodeID) (rpc.AccessReport, error) {
	c.count++
	return rpc.AccessReport{Version: c.version, Search: &rpc.KeySearch{}}, nil
}

func (c *countedReports) SearchAccess(ctx context.Context, node cluster.NodeID, _ rpc.AccessQuery) (rpc.AccessReport, error) {
	return c.FetchAccess(ctx, node)
}

// TestG4ReportsAreRenewedWithoutReaders counts the reports of one node in an hour in which nobody reads the
// status.
func TestG4ReportsAreRenewedWithoutReaders(t *testing.T) {
	const hour = 3600
	steady := func(int) uint64 { return 1 }
	rising := func(second int) uint64 { return uint64(1 + second) }

	for name, c := range map[string]struct {
		hasRevoked  bool
		beaconEvery int // seconds
		revision    func(second int) uint64
		least, most int
	}{
		"idle node":         {true, 40, steady, 11, 13},
		"a change a beacon": {true, 40, rising, 89, 91},
		"hostile node":      {true, 1, rising, 1, hour / 10},
		"no counter":        {true, 40, func(int) uint64 { return 0 }, 70, 81},
		"long lease":        {true, 1200, steady, 70, 81},
		"nothing revoked":   {false, 40, rising, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
			lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", SSH: []cluster.SSHKey{statetest.SSHKey(1, "bob")}}})
			if c.hasRevoked {
				lab.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
			}

			l := newReign(t, lab).l
			reports := &countedReports{version: lab.S.Head().Version}
			l.cfg.Nodes = reports
			for second := range hour {
				if second%c.beaconEvery == 0 {
					ack := rpc.MapAck{Enforced: true, Durable: true, Version: reports.version, AccessRevision: c.revision(second)}
					l.push.contacts.noteAnswer(statetest.ID(2), ack, l.now(), 0)
				}
				if l.isAccessDue(lab.S) {
					l.pollAccess(t.Context())
				}
				time.Sleep(time.Second)
			}

			if reports.count < c.least || reports.count > c.most {
				t.Errorf("%s: got %d reports, want %d to %d", name, reports.count, c.least, c.most)
			}
		})
	}
}
