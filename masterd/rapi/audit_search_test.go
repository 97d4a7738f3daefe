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
	"rolekey/masterd/state/statetest"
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
		"events?node=node3,node1&event=a,b&event=c": {
			"node1 node3", auditsearch.Query{Since: now.Add(-day), Until: now, Acts: []audit.Act{"a", "b", "c"}, Limit: 1000},
		},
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

func TestAuditSearchReadsTimes(t *testing.T) {
	b := newBench(t, 1)
	const day = 24 * time.Hour
	now := b.Now().UTC()
	today, march := now.Truncate(day), time.Date(2020, 3, 1, 0, 0, 0, 0, time.UTC)

	for path, want := range map[string][2]time.Time{
		"events?since=2020-03-01&until=2020-03-01": {march, march.Add(day)},
		"events?since=2020-03-01+18:00&until=now":  {march.Add(18 * time.Hour), now},
		"events?since=yesterday&until=yesterday":   {today.Add(-day), today},
		"events?since=2+hours+ago":                 {now.Add(-2 * time.Hour), now},
		"events?until=2999-01-01T00:00:00Z":        {now.Add(-day), time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC)},
		"access?on=20200301":                       {march},
		"access?on=yesterday":                      {today.Add(-day)},

		// Clients of release 0.10.0 may rely on these meanings.
		"events?since=%2B1h":          {now.Add(-time.Hour), now},
		"events?until=2020-03-01Z":    {march.Add(-day), march},
		"events?until=2020-03-01+UTC": {march.Add(-day), march},
	} {
		var got auditsearch.Query
		b.OnSearch = func(_ []*state.Node, q auditsearch.Query) { got = q }

		b.want("GET", "/2/audit/"+path, "", new(struct{}))
		if !got.Since.Equal(want[0]) || !got.Until.Equal(want[1]) {
			t.Errorf("%s: got %v to %v, want %v", path, got.Since, got.Until, want)
		}
	}
}

func TestAuditSearchResolvesAbout(t *testing.T) {
	b := newBench(t, 3)
	present, removed := statetest.ID(2), statetest.ID(9)

	for ref, want := range map[string]auditsearch.Query{
		"NODE2":           {About: "node2.lab.test", AboutID: present},
		present.String():  {About: "node2.lab.test", AboutID: present},
		"Node9.lab.test.": {About: "node9.lab.test"},
		removed.String():  {About: removed.String(), AboutID: removed},
	} {
		var got auditsearch.Query
		var searched int
		b.OnSearch = func(nodes []*state.Node, q auditsearch.Query) { got, searched = q, len(nodes) }

		b.want("GET", "/2/audit/events?about="+ref, "", new(struct{}))
		if got.About != want.About || got.AboutID != want.AboutID || searched != 3 {
			t.Errorf("%s: got %+v on %d nodes, want %+v on all", ref, got, searched, want)
		}
	}
}

func TestAuditSearchRefusesBadParameters(t *testing.T) {
	b := newBench(t, 1)
	b.OnSearch = func([]*state.Node, auditsearch.Query) { t.Error("a refused request has started a search") }

	for path, want := range map[string]string{
		"events?since=tomorrow":    "since",
		"events?about=":            "about",
		"events?about=a&about=b":   "about",
		"events?about=a,b":         "about",
		"events?event=a,":          "event",
		"events?since=-1h":         "since",
		"events?until=2020-02-30":  "until",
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
