package access_test

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
)

// TestRevokedCertificatesOfPeople: the entry says who still accepts them, and lasts until the last
// revoked one ends.
func TestRevokedCertificatesOfPeople(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	end := now.Add(time.Hour)
	valid := state.PersonCertificate{Person: "alice", Grant: "kube", Serial: grants.Serial{1}, Until: end.Add(time.Hour)}
	revoked := state.PersonCertificate{Person: "alice", Grant: "kube", Serial: grants.Serial{2}, Until: end, Revoked: now}
	assumed := state.PersonCertificate{Person: "alice", Grant: "kube", Until: end, Revoked: now}
	for says, g := range map[string]*state.Grants{
		"such as Kubernetes":      {People: []state.PersonCertificate{revoked, valid}},
		"in no revocation list":   {People: []state.PersonCertificate{assumed}},
		"get no revocation lists": {People: []state.PersonCertificate{revoked}, Held: cluster.Digest{1}},
	} {
		in := access.Input{State: state.New(), Now: now}
		in.State.Grants = g
		list := access.ListRemaining(in)
		if len(list) != 1 || list[0].Holder.Name != "alice" || !list[0].Until.Equal(end) || !strings.Contains(list[0].Detail, says) || list.IsPending() {
			t.Errorf("want %q: %v", says, list)
		}
		if in.Now = end; len(access.ListRemaining(in)) > 0 {
			t.Errorf("%q stays after the end", says)
		}
	}
}
