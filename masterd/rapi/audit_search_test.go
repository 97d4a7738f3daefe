package rapi_test

import (
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/masterd/state"
)

func TestAuditSearchParameters(t *testing.T) {
	b := newBench(t, 3)
	now := b.Now().UTC()
	march := time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour

	for path, want := range map[string]struct {
		nodes string
		query auditsearch.Query
	}{
		"events":                           {"node1 node2 node3", auditsearch.Query{Since: now.Add(-day), Until: now, Limit: 1000}},
		"events?since=7d&until=1h&limit=5": {"node1 node2 node3", auditsearch.Query{Since: now.Add(-7 * day), Until: now.Add(-time.Hour), Limit: 5}},
		"events?until=2020-03-01T01:00:00%2B01:00":   {"node1 node2 node3", auditsearch.Query{Since: march.Add(-day), Until: march, Limit: 1000}},
		"access?on=2020-03-01&node=node3&node=node2": {"node2 node3", auditsearch.Query{Since: march}},
		"events?node=node2&node=node2.lab.test&person=alice&event=a&event=b&request=12ab": {
			"node2", auditsearch.Query{Since: now.Add(-day), Until: now, Person: "alice", Acts: []audit.Act{"a", "b"}, RequestID: "12ab", Limit: 1000},
		},
	} {
		var names []string
		var query auditsearch.Query
		b.OnSearch = func(nodes []*state.Node, q auditsearch.Query) {
			query = q
			for _, n := range nodes {
				names = append(names, strings.TrimSuffix(string(n.Name), ".lab.test"))
			}
		}

		b.want("GET", "/2/audit/"+path, "", new(struct{}))
		if !slices.Equal(names, strings.Fields(want.nodes)) || !reflect.DeepEqual(query, want.query) {
			t.Errorf("%s: got %v and %+v, want %+v", path, names, query, want)
		}
	}
}

func TestAuditSearchRefusesBadParameters(t *testing.T) {
	b := newBench(t, 1)
	b.OnSearch = func([]*state.Node, auditsearch.Query) { t.Error("a refused request has started a search") }

	for path, want := range map[string]string{
		"events?since=yesterday":   "since",
		"events?since=-1h":         "since",
		"events?until=2020-03-01":  "until",
		"events?since=1h&until=2h": "period",
		"events?limit=0":           "limit",
		"events?limit=10001":       "limit",
		"events?limit=all":         "limit",
		"events?person=a&person=b": "person",
		"events?person=":           "person",
		"events?persons=alice":     "persons",
		"events?path=/etc/passwd":  "path",
		"events?event=":            "event",
		"access":                   "on",
		"access?on=2020-02-30":     "on",
		"access?on=1969-12-31":     "on",
		"access?on=9999-01-01":     "on",
	} {
		if e := b.refuse("GET", "/2/audit/"+path, "", http.StatusBadRequest); !strings.Contains(e.Message, want) {
			t.Errorf("%s: got %+v, want a message about %q", path, e, want)
		}
	}

	if e := b.refuse("GET", "/2/audit/events?node=node1&node=node9", "", http.StatusNotFound); !strings.Contains(e.Message, "node9") {
		t.Errorf("got %+v, want the unknown node's name", e)
	}
}

func TestAuditSearchNeedsAdminUntilItEnds(t *testing.T) {
	r := newRemote(t, 1)
	r.user("writer", "a long password", cluster.PermissionWrite)

	for _, path := range []string{"/2/audit/events", "/2/audit/access?on=2020-03-01"} {
		r.OnSearch = func([]*state.Node, auditsearch.Query) { t.Errorf("%s: a writer has started a search", path) }
		if got := r.call("GET", path, "", "writer", "a long password"); got.Code != http.StatusForbidden {
			t.Errorf("%s: a writer got status %d, want 403", path, got.Code)
		}

		r.user("auditor", "a long password", cluster.PermissionAdmin)
		r.OnSearch = func([]*state.Node, auditsearch.Query) { r.user("auditor", "a long password", cluster.PermissionRead) }
		if got := r.call("GET", path, "", "auditor", "a long password"); got.Code != http.StatusForbidden {
			t.Errorf("%s: a user who lost the permission during the search got status %d, want 403", path, got.Code)
		}
	}
}

func TestAuditSearchFailsIfTheMasterChanges(t *testing.T) {
	b := newBench(t, 2)
	b.OnSearch = func([]*state.Node, auditsearch.Query) {
		b.Fail(nil, cluster.Errorf(cluster.CodeNotMaster, "another node is the master"))
	}

	if e := b.refuse("GET", "/2/audit/events", "", http.StatusForbidden); e.Reason != cluster.CodeNotMaster {
		t.Errorf("got %+v, want not_master", e)
	}
}
