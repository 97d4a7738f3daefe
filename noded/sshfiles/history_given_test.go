package sshfiles

import (
	"bytes"
	"testing"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// Even the largest keys of nodes, shared by the most candidates, leave a file that can be read, with
// the keys of people in it.
func TestKeysOfNodesDisplaceNoneOfPeople(t *testing.T) {
	at, m := newLayout(t), listInTurn(1)[0]
	h := open(t, at)
	h.RecordMap(m)
	m.People = nil
	for i := range 16 {
		m.Candidates = append(m.Candidates, ct.Candidate(i+2, false))
	}
	var last cluster.SSHKey
	for i := range 300 {
		last = cluster.SSHKey{Blob: append(bytes.Repeat([]byte{1}, 1000), byte(i), byte(i>>8))}
		for c := range m.Candidates {
			m.Candidates[c].SSH = []cluster.SSHKey{last}
		}
		m.Version++
		h.RecordMap(m)
	}
	m.Version, m.Candidates = m.Version+1, m.Candidates[1:]
	h.RecordMap(m)
	must(t, h.Save())
	people, nodes := open(t, at).ListGivenKeys()
	if len(people) != 1 || len(nodes) == 0 || len(nodes) > 128 || !bytes.Equal(nodes[0].Blob, last.Blob) {
		t.Errorf("the file has %d keys of people and %d of nodes, or not the latest", len(people), len(nodes))
	}
}
