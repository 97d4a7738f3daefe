package candmap_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	_ "rolekey/tests/harness/seeded"
	"rolekey/tests/harness/suite"
)

// split is a cluster whose voters 1 to 3 were replaced by 4 to 6. A node that was away
// holds the first map. Keys 1 to 3 have signed a branch of their own.
type split struct {
	held  *candmap.Verified
	truth []candmap.Envelope // the second map has the voters 4 to 6; two more follow
	lies  []candmap.Envelope // three maps
}

func newSplit() *split {
	first := ct.Map(1, 2, 3)
	s := &split{held: ct.Verified(first, 1, 2)}
	m := ct.Next(first)
	ct.SetVoters(m, 4, 5, 6)
	s.truth = []candmap.Envelope{ct.Seal(m, 1, 2, 4, 5)}
	for range 2 {
		m = ct.Next(m)
		s.truth = append(s.truth, ct.Seal(m, 5, 6))
	}
	m = ct.Next(first)
	m.LeaseSeconds = 60
	s.lies = []candmap.Envelope{ct.Seal(m, 1, 3)}
	m = ct.Next(m)
	ct.SetVoters(m, 7)
	s.lies = append(s.lies, ct.Seal(m, 1, 3, 7))
	m = ct.Next(m)
	m.Version = 99
	s.lies = append(s.lies, ct.Seal(m, 7))
	return s
}

// strange is a map with a high version that anybody can make.
func strange(n int) []candmap.Envelope {
	m := ct.Next(ct.Map(n))
	m.Version = 50
	return []candmap.Envelope{ct.Seal(m, n)}
}

func TestWeigh(t *testing.T) {
	s := newSplit()
	whole, begun, lie := s.truth, s.truth[:1], s.lies
	nothing := []candmap.Envelope(nil)
	for name, c := range map[string]struct {
		others  int
		answers [][]candmap.Envelope
		offered []candmap.Envelope
		want    []candmap.Envelope
		doubt   candmap.Doubt
	}{
		"the only node":                          {0, nil, nil, nil, candmap.Sure},
		"two nodes, the other is off":            {1, nil, nil, nil, candmap.DoubtChanges},
		"two nodes, and a newer map":             {1, [][]candmap.Envelope{whole}, nil, whole, candmap.Sure},
		"three nodes, one is off":                {2, [][]candmap.Envelope{whole}, nil, whole, candmap.Sure},
		"three nodes that disagree":              {2, [][]candmap.Envelope{whole, lie}, nil, nil, candmap.DoubtAll},
		"a branch and its beginning are one":     {3, [][]candmap.Envelope{whole, begun, lie}, nil, whole, candmap.Sure},
		"all were off":                           {20, slices.Repeat([][]candmap.Envelope{nothing}, 10), nil, nil, candmap.Sure},
		"all were off, and a map is offered":     {20, slices.Repeat([][]candmap.Envelope{nothing}, 10), whole, nil, candmap.Sure},
		"most were off":                          {20, [][]candmap.Envelope{nothing, nothing, nothing, nothing, nothing, whole, begun, lie}, nil, whole, candmap.Sure},
		"the liars lead":                         {20, [][]candmap.Envelope{whole, lie, lie}, nil, lie, candmap.DoubtChanges}, // this limit is documented
		"few answer":                             {20, [][]candmap.Envelope{whole, whole, nothing}, nil, whole, candmap.DoubtChanges},
		"one invents a map":                      {3, [][]candmap.Envelope{nothing, nothing, strange(9)}, nil, nil, candmap.Sure},
		"one invents a map, and one tells":       {2, [][]candmap.Envelope{whole, strange(9)}, nil, whole, candmap.Sure},
		"most hold what this node cannot follow": {3, [][]candmap.Envelope{strange(8), strange(8), lie}, nil, nil, candmap.DoubtAll},
		"what is offered leads to their map":     {3, [][]candmap.Envelope{whole[2:], whole[2:], lie}, whole, whole, candmap.Sure},
		"another cluster, and damage":            {2, [][]candmap.Envelope{{{PayloadType: candmap.MapType}}, nothing}, nil, nil, candmap.Sure},
	} {
		p := candmap.Poll{Others: c.others, Answers: c.answers, Offered: c.offered}
		v := p.Weigh(s.held)
		if !slices.EqualFunc(v.Maps, c.want, sameMap) || v.Doubt() != c.doubt {
			t.Errorf("%s: %d maps, doubt %d; %+v", name, len(v.Maps), v.Doubt(), v)
		}
	}
}

func sameMap(a, b candmap.Envelope) bool { return a.Hash() == b.Hash() }

// TestMinorityCannotMislead: whatever a minority of those who know more answers, the node
// follows the true branch.
func TestMinorityCannotMislead(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.AvoidRaceDetector(t)
	s := newSplit()
	rapid.Check(t, func(t *rapid.T) {
		honest := rapid.IntRange(1, 6).Draw(t, "honest nodes with a newer map")
		hostile := rapid.IntRange(0, honest-1).Draw(t, "hostile nodes")
		var answers [][]candmap.Envelope
		for range honest {
			answers = append(answers, s.truth[:rapid.IntRange(1, 3).Draw(t, "known")])
		}
		for range hostile {
			var lie []candmap.Envelope
			switch rapid.IntRange(0, 3).Draw(t, "lie") {
			case 0:
				lie = strange(rapid.IntRange(10, 20).Draw(t, "key"))
			case 1:
				lie = slices.Concat(s.truth[:rapid.IntRange(0, 3).Draw(t, "true part")], s.lies)
			default:
				lie = s.lies[:rapid.IntRange(1, 3).Draw(t, "length")]
			}
			answers = append(answers, lie)
		}
		for range rapid.IntRange(0, 5).Draw(t, "nodes that were away, too") {
			answers = append(answers, nil)
		}
		p := candmap.Poll{Others: len(answers), Answers: rapid.Permutation(answers).Draw(t, "order"), Offered: s.lies}
		v := p.Weigh(s.held)
		got, _, err := candmap.FollowChain(s.held, v.Maps)
		if err != nil || !slices.ContainsFunc(s.truth, func(e candmap.Envelope) bool { return e.Hash() == got.Hash }) {
			t.Fatalf("it follows map %s: %+v, %v", got.At(), v, err)
		}
	})
}

// away returns a keeper that holds the first map, and heard nothing for an hour.
func (s *split) away(t *testing.T) (*candmap.Keeper, *ct.Clock) {
	t.Helper()
	clock := ct.NewClock()
	k, err := candmap.NewKeeper(candmap.KeeperConfig{Store: &ct.Store{}, Clocks: clock.Now, Polls: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ct.Install(t.Context(), k, s.held.Envelope, nil); err != nil {
		t.Fatal(err)
	}
	clock.Advance(time.Hour)
	return k, clock
}

// TestNodeThatWasAwayBelievesNobody: without other nodes' word, no signature of the old
// voters has an effect, not even a beacon's. Recovery keys still do.
func TestNodeThatWasAwayBelievesNobody(t *testing.T) {
	s := newSplit()
	k, clock := s.away(t)
	if _, err := k.DeliverBeacon(ct.Beacon(s.held.Map, clock.Now().Wall, 1, 2)); err != nil || k.Fresh() {
		t.Fatalf("after a beacon: fresh %v, %v", k.Fresh(), err)
	}
	for name, maps := range map[string][]candmap.Envelope{"true": s.truth, "false": s.lies} {
		if _, err := k.Deliver(t.Context(), maps, nil); cluster.CodeOf(err) != cluster.CodeMapUnconfirmed || k.View().At() != s.held.At() {
			t.Errorf("%s maps: %v; it holds %s", name, err, k.View().At())
		}
	}
	seen := k.View()
	if _, err := k.Resolve(t.Context(), seen, candmap.Verdict{Answers: 3, Enough: true}); err != nil || !k.Fresh() {
		t.Fatalf("nobody knows a newer map: fresh %v, %v", k.Fresh(), err)
	}
	if _, err := k.Deliver(t.Context(), s.truth, nil); err != nil {
		t.Error(err)
	}
}

// TestTooFewAnswers: such a node goes on, but accepts no change of the authority before
// enough others have answered.
func TestTooFewAnswers(t *testing.T) {
	s := newSplit()
	k, clock := s.away(t)
	few := candmap.Verdict{Answers: 1}
	if _, err := k.Resolve(t.Context(), k.View(), few); err != nil || k.Doubt() != candmap.DoubtChanges {
		t.Fatalf("doubt %d, %v", k.Doubt(), err)
	}
	if _, err := k.DeliverBeacon(ct.Beacon(s.held.Map, clock.Now().Wall, 1, 2)); err != nil || !k.Fresh() {
		t.Fatalf("fresh %v, %v", k.Fresh(), err)
	}
	if _, err := k.Deliver(t.Context(), s.truth, nil); cluster.CodeOf(err) != cluster.CodeMapUnconfirmed {
		t.Errorf("a change of the authority: %v", err)
	}
	few.Newer, few.Largest, few.Maps, few.Enough = 3, 3, s.truth, true
	if _, err := k.Resolve(t.Context(), k.View(), few); err != nil || k.View().Map.Hash != s.truth[2].Hash() || k.Doubt() != candmap.Sure {
		t.Errorf("%s, doubt %d, %v", k.View().At(), k.Doubt(), err)
	}
}

// TestRecoveryNeedsNoPoll: the recovery keys decide, whatever the others hold.
func TestRecoveryNeedsNoPoll(t *testing.T) {
	first := ct.Map(1, 2, 3)
	ct.SetRecovery(first, 2, 7, 8, 9)
	s := &split{held: ct.Verified(first, 1, 2)}
	k, clock := s.away(t)
	m := ct.Next(first)
	m.Epoch, m.Issued = 2, clock.Now().Wall
	ct.SetVoters(m, 3)
	if _, err := k.Deliver(t.Context(), []candmap.Envelope{ct.Seal(m, 3, 7, 8)}, nil); err != nil || !k.Fresh() {
		t.Errorf("fresh %v, %v", k.Fresh(), err)
	}
}
