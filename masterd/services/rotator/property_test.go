package rotator

import (
	"context"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	_ "rolekey/tests/harness/seeded"
	"rolekey/tests/harness/suite"
)

// TestRotationsCutNobodyOffAndEnd: in whatever order nodes follow, roles are lost and masters
// change, no service is cut off, except on a node that has lost its role. Once all nodes follow
// and root takes its steps, every rotation ends, and no known root is trusted anywhere.
func TestRotationsCutNobodyOffAndEnd(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, cluster.FeatureLevel, rapid.SampledFrom([]string{"b.service", ""}).Draw(t, "unit"))
		var known []cluster.Digest
		w.loseRole(statetest.ID(5), &known)
		for range rapid.IntRange(20, 120).Draw(t, "events") {
			w.drawEvent(t, &known)
			w.checkHandshakes()
		}
		w.finishAll()
		for id, m := range w.machines {
			for name, loaded := range m.loaded {
				if len(loaded.roots) != 1 || slices.Contains(known, loaded.roots[0]) {
					t.Fatalf("%s trusts a former or known root of %s", w.lab.S.NameOf(id), name)
				}
			}
		}
	})
}

func (w *world) loseRole(id cluster.NodeID, known *[]cluster.Digest) {
	for _, name := range authorities {
		*known = append(*known, listRoots(w.lab.S.Grants.Authority(name))...)
	}
	w.demote(id)
	w.replicas = append(w.replicas, id)
}

func (w *world) drawEvent(t *rapid.T, known *[]cluster.Digest) {
	id := statetest.ID(rapid.IntRange(1, worldSize).Draw(t, "node"))
	m, name := w.machines[id], rapid.SampledFrom(authorities).Draw(t, "authority")
	events := []string{"advance", "others", "advance", "step", "removed", "roots", "certificates", "load", "silence", "time", "demote", "request", "failover"}
	switch event := rapid.SampledFrom(events).Draw(t, "event"); event {
	case "advance", "step":
		before := listRoots(w.lab.S.Grants.Authority("b"))[0]
		w.advance(event == "step")
		if event != "step" && w.lab.S.Grants.Config.Grant("b").Reload == "" && listRoots(w.lab.S.Grants.Authority("b"))[0] != before {
			t.Fatal("a manual authority has moved automatically")
		}
	case "others":
		for other := range w.machines {
			if other != id {
				w.followAll(other)
			}
		}
	case "removed":
		w.replicas = nil
	case "roots", "certificates":
		w.writeFiles(id, event == "certificates")
	case "load":
		m.loaded[name] = m.disk[name]
	case "silence":
		m.silent = !m.silent
	case "time":
		w.lab.Now = w.lab.Now.Add(time.Duration(rapid.IntRange(1, 3000).Draw(t, "seconds")) * time.Second)
	case "demote":
		if id != w.lab.S.Master && w.lab.S.Node(id).Flags.MasterCandidate {
			w.loseRole(id, known)
		}
	case "request":
		w.must(w.driver.Request(context.Background(), name, state.GrantRotation{}, w.commit))
	case "failover":
		w.driver = New(w)
	}
}

// finishAll lets all nodes follow, and root take all steps.
func (w *world) finishAll() {
	w.replicas = nil
	for range 40 {
		for id, m := range w.machines {
			m.silent = false
			w.followAll(id)
		}
		if len(w.advance(true).Rotations) == 0 {
			return
		}
		w.checkHandshakes()
	}
	w.tb.Fatalf("the rotations do not end: %v", w.driver.Rotations())
}
