package gossip

import (
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
)

// verifyMap returns a map of this version with these voters.
func verifyMap(t *testing.T, version uint64, voters ...int) *candmap.Verified {
	t.Helper()
	m := ct.Map(voters...)
	m.Version, m.Previous = version, ct.Pin("map", int(version)-1)
	env := ct.Seal(m, voters...)
	v, err := candmap.Genesis(env, env.Hash())
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func newBeliever(m *candmap.Verified) *believer { return &believer{view: &candmap.View{Map: m}} }

// newListener returns a Gossip without sockets, and the warnings that it logs.
func newListener(h Holder) (*Gossip, *observer.ObservedLogs) {
	core, warnings := observer.New(zap.WarnLevel)
	g := &Gossip{cfg: Config{Holder: h}, log: zap.New(core), in: newMailbox()}
	g.cfg.fill()
	return g, warnings
}

// TestPeerBehindIsNotSuspicious: a peer that missed a change of voters sends a beacon of the
// former ones.
func TestPeerBehindIsNotSuspicious(t *testing.T) {
	old, next := verifyMap(t, 2, 1), verifyMap(t, 3, 1, 2, 3)
	g, warnings := newListener(newBeliever(next))
	g.processMessage(ct.Beacon(old.Map, ct.Epoch0, 1).Encode())
	if g.reportSuspicious(); g.Stats().Old != 1 || warnings.Len() > 0 {
		t.Errorf("%+v, %v", g.Stats(), warnings.All())
	}
	g.processMessage(ct.Beacon(next.Map, ct.Epoch0, 1).Encode())
	if g.reportSuspicious(); g.Stats().Unproven != 1 || warnings.Len() != 1 {
		t.Errorf("one voter's beacon of the map in force: %+v, %v", g.Stats(), warnings.All())
	}
}

// TestRelayKeepsTheProof: a beacon still proves its map after it has passed a node that holds
// a map with other voters.
func TestRelayKeepsTheProof(t *testing.T) {
	for name, c := range map[string]struct {
		relay, beacon *candmap.Verified
		signers       []int
	}{
		"behind":       {verifyMap(t, 2, 1), verifyMap(t, 3, 1, 2, 3), []int{1, 2}},
		"ahead":        {verifyMap(t, 3, 1), verifyMap(t, 2, 1, 2, 3), []int{1, 2}},
		"seven voters": {verifyMap(t, 2, 1, 2, 3), verifyMap(t, 3, 1, 2, 3, 4, 5, 6, 7), []int{1, 2, 3, 4, 5, 6, 7}},
	} {
		a, err := prepare(ct.Beacon(c.beacon.Map, ct.Epoch0, c.signers...), c.relay)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		g, _ := newListener(newBeliever(c.beacon))
		if g.processMessage(a.msg); g.Stats().News != 1 || len(a.msg) > MaxMessage {
			t.Errorf("%s: %d bytes, %+v", name, len(a.msg), g.Stats())
		}
	}
}

// overtaken is a Holder that gets another map just before or after it verifies a beacon.
type overtaken struct {
	*believer
	next   *candmap.View
	before bool
}

func (o overtaken) DeliverBeacon(env candmap.Envelope) (bool, error) {
	if o.before {
		o.view = o.next
	}
	defer func() { o.view = o.next }()
	return o.believer.DeliverBeacon(env)
}

// TestVotersChangeWhileJudging: a beacon that a map with other voters overtakes is no reason
// to warn.
func TestVotersChangeWhileJudging(t *testing.T) {
	old, next := verifyMap(t, 2, 1), verifyMap(t, 3, 1, 2, 3)
	for before, want := range map[bool]Stats{true: {Old: 1}, false: {News: 1}} {
		g, warnings := newListener(overtaken{newBeliever(old), &candmap.View{Map: next}, before})
		g.processMessage(ct.Beacon(old.Map, ct.Epoch0.Add(time.Minute), 1).Encode())
		if g.reportSuspicious(); g.Stats() != want || warnings.Len() > 0 {
			t.Errorf("before the verification %v: %+v, %v", before, g.Stats(), warnings.All())
		}
	}
}
