package leader

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// reportingNode is node 2 of a cluster that has removed a person. It notes the master's queries.
type reportingNode struct {
	Nodes
	leader  *Leader
	node    *state.Node
	offers  []rpc.KeyOffer
	queries []rpc.AccessQuery
}

func newReportingNode(t *testing.T) *reportingNode {
	lab := labOf(t, 1, 120)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	bob := state.Admin{Name: "bob", SSH: []cluster.SSHKey{statetest.SSHKey(1, "bob")}}
	lab.Do(state.KindAdmin, state.AdminChange{Name: bob.Name, Set: &bob})
	lab.Do(state.KindAdmin, state.AdminChange{Name: bob.Name})

	l := newReign(t, lab).l
	n := &reportingNode{Nodes: l.cfg.Nodes, leader: l, node: lab.S.Node(statetest.ID(2))}
	l.cfg.Nodes = n
	l.push.contacts.noteAnswer(n.node.UUID, rpc.MapAck{Enforced: true, Version: lab.S.Head().Version}, l.now(), 0)
	return n
}

func (n *reportingNode) FetchAccess(ctx context.Context, id cluster.NodeID) (rpc.AccessReport, error) {
	return n.SearchAccess(ctx, id, rpc.AccessQuery{})
}

func (n *reportingNode) SearchAccess(_ context.Context, _ cluster.NodeID, q rpc.AccessQuery) (rpc.AccessReport, error) {
	n.queries = append(n.queries, q)
	return rpc.AccessReport{Version: n.leader.cfg.Raft.State().Head().Version, Search: &rpc.KeySearch{Offers: n.offers}}, nil
}

func (n *reportingNode) askForReport(ctx context.Context, q rpc.AccessQuery) {
	n.leader.askNodes(ctx, n.leader.observeAccess(), map[cluster.NodeID]access.Questions{n.node.UUID: {Report: true, Search: q}})
}

// TestG4ProofTakesNoCachedRefusal: a routine report replaces that of a proof with too many keys.
func TestG4ProofTakesNoCachedRefusal(t *testing.T) {
	n := newReportingNode(t)
	var keys []string
	for i := range rpc.MaxAccessQueryKeys + 1 {
		keys = append(keys, fmt.Sprint(i))
		n.offers = append(n.offers, rpc.KeyOffer{Key: keys[i], Refused: true})
	}

	end := n.leader.access.beginProof(keys)
	n.askForReport(t.Context(), rpc.AccessQuery{})
	for i, o := range n.leader.access.getAnswers(n.node).report.Search.Offers {
		isNamed := slices.Contains(n.queries[0].Keys, o.Key)
		if want := i < rpc.MaxAccessQueryKeys; isNamed != want || o.Refused != want {
			t.Errorf("key %d: got named %t and refused %t, want %t", i, isNamed, o.Refused, want)
		}
	}

	end()
	n.askForReport(t.Context(), rpc.AccessQuery{})
	if got := n.queries[1].Keys; len(got) > 0 {
		t.Errorf("got the keys %v after the proof, want none", got)
	}
}

func TestUnansweredOfferIsAskedWithGrowingPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newReportingNode(t)
		n.offers = []rpc.KeyOffer{{Key: "key"}}

		var got []int
		for second := range 600 {
			n.offers[0].Refused = second > 100
			ack := n.leader.Contact(n.node.UUID).Ack
			ack.AccessRevision = 1 // the node signals no change
			n.leader.push.contacts.noteAnswer(n.node.UUID, ack, n.leader.now(), 0)

			n.leader.pollAccess(t.Context())
			if len(n.queries) > len(got) {
				got = append(got, second)
			}
			time.Sleep(time.Second)
		}
		if want := []int{0, 1, 3, 7, 15, 31, 63, 127, 127 + int(maxReportInterval.Seconds())}; !slices.Equal(got, want) {
			t.Errorf("got requests at the seconds %v, want %v", got, want)
		}
	})
}
