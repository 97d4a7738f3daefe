package rapi_test

import (
	"net/http"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state/statetest"
)

func TestOnlyTheMasterHasAStatus(t *testing.T) {
	b := newBench(t, 2)
	b.Confirm(rapi.NodeStatus{Node: statetest.ID(2), Problem: "no route"})
	var s wire.Status
	b.want("GET", "/2/status", "", &s)
	if s.Level != finding.Error || s.Nodes != 2 || len(s.Findings.SelectCode("unreachable")) != 1 {
		t.Errorf("%+v", s)
	}
	b.Fail(nil, cluster.Errorf(cluster.CodeNoQuorum, "no master"))
	b.refuse("GET", "/2/status", "", http.StatusServiceUnavailable)
}

func TestStatusShowsReadersNoPeople(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 2)
	r.Confirm(rapi.NodeStatus{Node: statetest.ID(2), Problem: "about alice"})
	for _, may := range []cluster.Permission{cluster.PermissionRead, cluster.PermissionWrite, cluster.PermissionAdmin} {
		r.user(string(may), "password of "+string(may), may)
		text := r.page("GET", "/2/status", string(may)).Body.String()
		if !strings.Contains(text, "does not answer") || strings.Contains(text, "alice") != (may == cluster.PermissionAdmin) {
			t.Errorf("%s gets %s", may, text)
		}
	}
}
