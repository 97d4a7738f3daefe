package rolesync

import (
	"context"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// lagging is a node whose masterd is cut off from a working majority, which ssh still reaches.
type lagging struct {
	*world
	old View
}

func (l lagging) ObserveHere(context.Context) (View, bool, error) { return l.old, false, nil }

func TestOldLocalViewHidesNoDemotion(t *testing.T) {
	for name, pass := range map[string]Pass{"timer": {Timer: true}, "hook": {Hook: true, MayDemote: true}} {
		t.Run(name, func(t *testing.T) {
			runWorld(t, 4, func(t *testing.T, w *world) {
				old, _, err := w.ObserveHere(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				w.setCandidates(1, 2, 3, 4)
				w.runHook()
				w.setCandidates(1, 2, 3)
				pass.Machine, pass.Self = lagging{w, old}, w.cfg.Master
				if _, r, err := pass.Run(t.Context()); err != nil || len(r.Demoted) != 1 {
					t.Fatalf("%+v, %v", r, err)
				}
				w.expectCandidates(1, 2, 3)
			})
		})
	}
}

func TestDemotedNodeIsNoSourceOfRoles(t *testing.T) {
	const name = cluster.Name("former.example.com")
	for text, c := range map[string]struct {
		role      cluster.GanetiRole
		ownSerial int64
		ownMaster cluster.Name
		want      bool
	}{
		"held":                          {cluster.GanetiCandidate, 0, "", true},
		"promoted since the last sync":  {cluster.GanetiRegular, 21, name, true},
		"demoted while this one is off": {cluster.GanetiRegular, 19, name, false},
		"removed while this one is off": {cluster.GanetiRemoved, 19, name, false},
		"only ssconf is old":            {cluster.GanetiRegular, 21, "other.example.com", false},
	} {
		v := View{Record: wire.Ganeti{Serial: 20, Nodes: []wire.GanetiNode{{Name: name, Role: c.role}}}}
		v.Record.Mode, v.Record.UUID = cluster.GanetiFull, testUUID
		own := ganeti.Config{UUID: testUUID, Serial: c.ownSerial, Master: c.ownMaster, Nodes: []ganeti.Node{{Name: c.ownMaster, Candidate: true}}}
		if got := mayBeMaster(name, v, own); got != c.want {
			t.Errorf("%s: %t", text, got)
		}
	}
}
