package noded

import (
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Only a change of the candidate's own keys must be saved first. So other maps, and the map that
// promotes a node, delay no order.
func TestListsOtherKeys(t *testing.T) {
	own := candmap.Candidate{UUID: cluster.NodeID{1}, Client: []cluster.Digest{{1}, {2}}, Signing: candmap.SigningKey{1}}
	for name, c := range map[string]struct {
		listed candmap.Candidate
		want   bool
	}{
		"same keys":          {candmap.Candidate{UUID: own.UUID, Client: own.Client, Signing: own.Signing, Voter: true}, false},
		"not yet promoted":   {candmap.Candidate{UUID: cluster.NodeID{2}}, false},
		"former client key":  {candmap.Candidate{UUID: own.UUID, Client: own.Client[:1], Signing: own.Signing}, true},
		"former signing key": {candmap.Candidate{UUID: own.UUID, Client: own.Client, Signing: candmap.SigningKey{2}}, true},
	} {
		if got := listsOtherKeys(&candmap.Map{Candidates: []candmap.Candidate{c.listed}}, &own); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
