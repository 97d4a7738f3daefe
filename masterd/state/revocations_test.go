package state

import (
	"fmt"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// TestRenewalsDisplaceNoPerson: at the limit for nodes, only their own old records go.
func TestRenewalsDisplaceNoPerson(t *testing.T) {
	r := Revocations{Keys: []RevokedKey{{Holder: describePerson("bob"), Credential: remaining.SSHKey, Fingerprint: "bob"}}}
	var renewed []RevokedKey
	for i := range MaxNodeKeys + 10 {
		renewed = append(renewed, RevokedKey{Holder: describeNode("node1"), Credential: remaining.SSHKey, Fingerprint: fmt.Sprint(i), Renewed: true})
	}
	r.replaceKeys(nil, renewed)
	if len(r.Keys) != MaxNodeKeys+1 || r.Keys[0].Fingerprint != "bob" || r.Keys[1].Fingerprint != "10" || r.Forgotten != 0 {
		t.Errorf("%d keys, beginning with %+v; %d forgotten", len(r.Keys), r.Keys[:2], r.Forgotten)
	}
}

// A change of a full list allocates one copy, and leaves the earlier state's list as it was.
func TestFullListIsCopiedOnce(t *testing.T) {
	makeKey := func(i int) RevokedKey { return RevokedKey{Holder: describeNode("node1"), Fingerprint: fmt.Sprint(i)} }
	var full []RevokedKey
	for i := range MaxNodeKeys {
		full = append(full, makeKey(i))
	}
	added := []RevokedKey{makeKey(MaxNodeKeys)}

	var r Revocations
	allocations := testing.AllocsPerRun(10, func() {
		r = Revocations{Keys: full}
		r.replaceKeys(nil, added)
	})
	if allocations > 2 {
		t.Errorf("%v allocations, want at most 2", allocations)
	}
	if len(r.Keys) != MaxNodeKeys || r.Keys[0].Fingerprint != "1" || full[0].Fingerprint != "0" {
		t.Errorf("%d keys, beginning with %q; the earlier list begins with %q", len(r.Keys), r.Keys[0].Fingerprint, full[0].Fingerprint)
	}
}

func TestForgottenPeopleAreCounted(t *testing.T) {
	var r Revocations
	keys := make([]RevokedKey, maxPersonKeys+2)
	for i := range keys {
		keys[i] = RevokedKey{Holder: describePerson("bob"), Fingerprint: fmt.Sprint(i)}
	}
	if r.replaceKeys(nil, keys); len(r.Keys) != maxPersonKeys || r.Forgotten != 2 {
		t.Errorf("%d keys, %d forgotten", len(r.Keys), r.Forgotten)
	}
}

// TestLostGrantsOfNode: a node has one record, which lasts as long as its last certificate.
func TestLostGrantsOfNode(t *testing.T) {
	var r Revocations
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	lose := func(version uint64, node cluster.Name, grant string, life time.Duration) {
		var d draft
		d.collectLostGrant(node, grant, []Revoked{{Until: now.Add(life)}}, nil)
		r.followGrants(d.lostGrants, &State{headMap: &candmap.Map{Epoch: 1, Version: version, Issued: now}})
	}
	lose(1, "node1", "web", 3*time.Hour)
	lose(2, "node2", "web", time.Hour)
	now = now.Add(time.Hour)
	lose(3, "node1", "db", time.Hour)
	if got, want := fmt.Sprint(r.Grants), "[{{node node1} [db web] 1.3 2026-01-01 03:00:00 +0000 UTC 0s [] false}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
