package rolesync

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// demoteAfterBackup lets Ganeti replace the candidate node2 with node4. It returns the configuration from
// before that change.
func (w *world) demoteAfterBackup() ganeti.Config {
	for i := range w.cfg.Nodes {
		w.cfg.Nodes[i].UUID = fmt.Sprint("node-", i)
		w.cfg.Nodes[i].Serial = 1
	}
	backup, _ := w.ReadConfig(w.t.Context())

	w.setCandidates(1, 3, 4)
	w.cfg.Nodes[1].Serial++
	w.cfg.Nodes[3].Serial++
	w.syncCleanly()
	w.Settle()
	return backup
}

func (w *world) readRecord() (record wire.Ganeti) {
	w.t.Helper()
	w.callAsRoot(http.MethodGet, "/2/ganeti", nil, &record)
	return record
}

// syncOlder runs a sync that must say that it copies only demotions.
func (w *world) syncOlder() {
	w.t.Helper()
	r, err := w.runPass(false)
	namesCommand := slices.ContainsFunc(r.Open, func(i Issue) bool { return strings.Contains(i.Text, AcceptCommand) })
	if err != nil || r.Ignored != "" || !namesCommand {
		w.t.Fatalf("got %+v, %v; want a sync that names %s", r, err, AcceptCommand)
	}
	w.Settle()
}

func TestG4OlderConfigurationPromotesNobodyAfterItCatchesUp(t *testing.T) {
	for _, isSeenInTime := range []bool{true, false} {
		t.Run(fmt.Sprint("seen in time: ", isSeenInTime), func(t *testing.T) {
			runWorld(t, 5, func(t *testing.T, w *world) {
				w.cfg = w.demoteAfterBackup()
				if isSeenInTime {
					if p, err := (Pass{Machine: w}).Preview(t.Context()); err != nil || len(p.Demote) != 1 || len(p.Promote) > 0 {
						t.Fatalf("the dry run plans %+v, %v; want only a demotion", p, err)
					}
					w.syncOlder()
					w.expectCandidates(1, 3)
					w.cfg.Nodes[1].Serial += 5
				}

				w.cfg.Serial += 5
				w.syncOlder()
				w.expectCandidates(1, 3)

				w.setCandidates(1, 2, 5)
				w.runHook()
				w.syncOlder()
				w.expectCandidates(1)

				if _, r, err := (Pass{Machine: w, Self: w.cfg.Master, AcceptOlder: true}).Run(t.Context()); err != nil || !r.AcceptedOlder {
					t.Fatalf("got %+v, %v; want the configuration accepted", r, err)
				}
				w.setCandidates(1, 2, 3, 5)
				w.runHook()
				w.Settle()
				w.expectCandidates(1, 3)
			})
		})
	}
}

// A node that the older configuration lacks keeps its grants. One that Ganeti removes later loses them.
func TestOlderConfigurationRemovesOnlyWhatGanetiRemoves(t *testing.T) {
	runWorld(t, 6, func(t *testing.T, w *world) {
		w.cfg = w.demoteAfterBackup()
		w.cfg.Nodes = w.cfg.Nodes[:5]
		w.syncOlder()
		w.cfg.Serial += 5
		w.cfg.Nodes = w.cfg.Nodes[:4]
		w.syncOlder()

		v := View{Record: w.readRecord()}
		removed, lacking := v.FindRecord(w.Node(5).Name).Role, v.FindRecord(w.Node(6).Name).Role
		if removed != cluster.GanetiRemoved || lacking != cluster.GanetiRegular {
			t.Errorf("the removed node is %s, and the lacking one %s", removed, lacking)
		}
	})
}

func TestPreviousMasterRecordsNoRegression(t *testing.T) {
	runWorld(t, 4, func(t *testing.T, w *world) {
		w.cfg = w.demoteAfterBackup()
		w.others = []cluster.Name{"other", "other"}
		for _, hook := range []bool{true, false} {
			if r, err := w.runPass(hook); err != nil || r.Ignored == "" || w.readRecord().Older {
				t.Errorf("got %+v, %v; want the configuration ignored", r, err)
			}
		}
		w.expectCandidates(1, 3, 4)
	})
}
