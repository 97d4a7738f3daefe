package ops

import (
	"fmt"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
)

// TestRecordsKeepTheirForm compares the line of each direct operation with what readers of the
// audit log expect: act, op, target, before and after.
func TestRecordsKeepTheirForm(t *testing.T) {
	s, id, nodes := statetest.New(t).S, cluster.NewUUID(), []cluster.NodeID{statetest.ID(1)}
	secret, digest := cluster.NewSecret([]byte("hunter2")), cluster.DigestOf([]byte("x"))
	person := state.PersonCertificate{Person: "amy", Grant: "g", Authority: "db", Until: time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)}
	cases := map[string]struct {
		body any
		want string
	}{
		state.KindRAPIUser:         {state.RAPIUserChange{Name: "amy", Hash: secret}, "change_committed|rapi-user|amy|map[]|map[]"},
		state.KindRAPIAdmin:        {state.RAPIAdminChange{Name: "amy", Permission: cluster.PermissionRead, Digest: digest}, "change_committed|rapi-admin|amy|map[]|map[digest:" + digest.String() + " permission:read]"},
		state.KindRAPICert:         {state.RAPICertChange{Key: secret}, "change_committed|rapi-cert||map[]|map[]"},
		state.KindReturnedConfirm:  {state.ReturnedConfirm{Holder: state.HolderPerson, Name: "amy"}, "change_committed|returned-confirm|person amy|map[]|map[]"},
		state.KindRemainingDismiss: {state.RemainingDismiss{IDs: []string{"a", "b"}, Entries: []string{"x", "y"}}, "change_committed|remaining-dismiss|a,b|map[a:x b:y]|map[]"},
		state.KindGrants:           {state.GrantsChange{}, "change_committed|grants||map[]|map[]"},
		state.KindGrantsConfirm:    {state.GrantsConfirm{Nodes: nodes}, "change_committed|grants-confirm|node1.lab.test|map[]|map[]"},
		state.KindGrantRenewal:     {state.GrantRenewal{Grant: "web"}, "change_committed|grant-renewal|web|map[]|map[]"},
		state.KindGrantValue:       {state.GrantValueChange{Kind: state.ValueSecret, Name: "a", Content: secret}, "change_committed|grant-value|secret a|map[]|map[]"},
		state.KindRestartOverride:  {state.RestartOverrideChange{Unit: "a.service", Override: state.RestartOverride{Ignored: nodes}}, "change_committed|restart-override|a.service|map[]|map[ignored:node1.lab.test nodes:]"},
		state.KindPersonIssue:      {state.PersonIssue{Certificate: person}, "change_committed|person-issue|amy|map[]|map[authority:db grant:g not_after:2030-01-02T00:00:00Z serial:" + person.Serial.String() + "]"},
		state.KindClusterChange:    {state.ClusterChange{QueueDrained: new(true)}, "change_committed|cluster-change||map[]|map[]"},
		state.KindJobArchive:       {state.JobArchive{IDs: []int64{1}}, "change_committed|job-archive||map[]|map[]"},
		state.KindJoinTokenCreate:  {state.JoinTokenCreate{Record: pki.Record{ID: id, Name: "n2"}}, "admission_created|admission-create|n2|map[]|map[record:" + id.String() + "]"},
		state.KindJoinTokenRevoke:  {state.JoinTokenRevoke{ID: id}, "admission_revoked|admission-revoke|" + id.String() + "|map[]|map[]"},
	}
	for kind, c := range cases {
		commit := Commit{Before: s, After: s, Kind: kind, Body: c.body}
		list := commit.BuildEvents()
		e := list[0]
		if got := fmt.Sprintf("%s|%s|%s|%v|%v", e.Act, e.Op, e.Target, e.Before, e.After); len(list) != 1 || !commit.IsDeclared() || got != c.want {
			t.Errorf("%s: %s, want %s", kind, got, c.want)
		}
	}
}

// The IDs of a dismissal are sorted, unlike the list of remaining access.
func TestDismissalDescribesEachID(t *testing.T) {
	list := remaining.List{{ID: "b", Node: "node2", Severity: remaining.Waiting}, {ID: "a", Node: "node3", Severity: remaining.Waiting}}
	c, _, err := PlanDismissal(state.New(), list, []string{"a", "b"})
	if err != nil {
		t.Fatal(err)
	}

	e := Commit{Kind: state.KindRemainingDismiss, Body: c.Body()}.BuildEvents()[0]
	if e.Before["a"] != list[1].String() || e.Before["b"] != list[0].String() {
		t.Errorf("got %v, want node3 for a, and node2 for b", e.Before)
	}
}
