package rapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/auditsearch"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// The parameters of the searches of the audit logs. Unlike other reads, a search refuses an unknown
// parameter, because a misspelled filter would give a misleading answer.
var (
	auditEventsInput = withoutBody(
		parameter{"since"}, parameter{"until"}, parameter{"person"}, parameter{"node"},
		parameter{"event"}, parameter{"request"}, parameter{"limit"},
	)
	auditAccessInput = withoutBody(parameter{"on"}, parameter{"node"})
)

// defaultPeriod is the length of the period of a search without the parameter "since".
const defaultPeriod = 24 * time.Hour

// searchAuditLogs returns the matching events from the audit logs of the nodes.
func (a *api) searchAuditLogs(r *http.Request) (any, error) {
	q, err := parseAuditQuery(r.URL.Query(), a.now())
	if err != nil {
		return nil, err
	}
	return a.planSearch(r, func(s *state.State, nodes []*state.Node) (any, error) {
		found, err := a.b.SearchAudit(r.Context(), s, nodes, q)
		if err != nil {
			return nil, err
		}
		return prepareEvents(found)
	})
}

// prepareEvents is like prepareAnswer, but allocates the answer only once. Package json would allocate
// several times its size, and keep a buffer of that size for later calls.
func prepareEvents(found wire.AuditEvents) (prepared, error) {
	findings, err := json.Marshal(found.Findings)
	if err != nil {
		return prepared{}, err
	}

	const start, middle, end = `{"events":[`, `],"findings":`, "}\n"
	size := len(start+middle+end) + len(findings)
	for _, event := range found.Events {
		size += len(event) + len(",")
	}

	text := append(make([]byte, 0, size), start...)
	for i, event := range found.Events {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(text, event...)
	}
	return prepareText(fmt.Appendf(text, "%s%s%s", middle, findings, end)), nil
}

// listAuditAccess returns who could log in as root on one day, according to the audit logs of the nodes.
func (a *api) listAuditAccess(r *http.Request) (any, error) {
	values := r.URL.Query()
	if err := checkGivenOnce(values, "on"); err != nil {
		return nil, err
	}

	day, err := time.Parse(time.DateOnly, values.Get("on"))
	if err != nil || day.Unix() < 0 {
		return nil, refuseValue("on", "want a day in UTC, such as 2027-03-01")
	}
	if day.After(a.now()) {
		return nil, refuseValue("on", "the day has not begun in UTC")
	}

	return a.planSearch(r, func(s *state.State, nodes []*state.Node) (any, error) {
		return a.b.ListAuditAccess(r.Context(), s, nodes, day)
	})
}

// planSearch returns the slowWork that calls search with the nodes that r names, or else with all nodes.
// That includes nodes that are set offline, since their noded may still be running.
func (a *api) planSearch(r *http.Request, search func(*state.State, []*state.Node) (any, error)) (any, error) {
	if err := a.checkLeadership(r); err != nil {
		return nil, err
	}
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	nodes, err := selectNodes(s, r.URL.Query()["node"])
	if err != nil {
		return nil, err
	}

	return slowWork(func() (any, error) {
		out, err := search(s, nodes)
		// If the master has changed meanwhile, the nodes have refused this one, and are not at fault.
		return out, cmp.Or(a.checkLeadership(r), err)
	}), nil
}

// selectNodes returns the nodes with the given names or UUIDs, each once and sorted by name. It returns
// all nodes if refs is empty.
func selectNodes(s *state.State, refs []string) ([]*state.Node, error) {
	named := map[cluster.NodeID]bool{}
	for _, ref := range refs {
		n := s.Find(ref)
		if n == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "the cluster has no node %.255q", ref).
				WithHint("gnt-node list shows the nodes; the logs of a removed node are only on that machine")
		}
		named[n.UUID] = true
	}

	return slices.DeleteFunc(s.SortedNodes(), func(n *state.Node) bool { return len(refs) > 0 && !named[n.UUID] }), nil
}

// parseAuditQuery returns the query that the parameters of a request describe.
func parseAuditQuery(values url.Values, now time.Time) (q auditsearch.Query, err error) {
	if err := checkGivenOnce(values, "since", "until", "person", "request", "limit"); err != nil {
		return q, err
	}

	if q.Until, err = parseInstant(values, "until", now, now); err != nil {
		return q, err
	}
	if q.Since, err = parseInstant(values, "since", now, q.Until.Add(-defaultPeriod)); err != nil {
		return q, err
	}

	q.Limit, err = strconv.Atoi(cmp.Or(values.Get("limit"), strconv.Itoa(auditsearch.DefaultLimit)))
	if err != nil {
		return q, refuseValue("limit", fmt.Sprintf("want a number from 1 to %d", auditsearch.MaxLimit))
	}

	q.Person = values.Get("person")
	q.RequestID = values.Get("request")
	for _, act := range values["event"] {
		q.Acts = append(q.Acts, audit.Act(act))
	}

	if err := q.Check(); err != nil {
		return q, badRequest(err.Error())
	}
	return q, nil
}

// parseInstant returns the time in the named parameter, which holds a time or a duration before now. It
// returns fallback if the parameter is absent.
func parseInstant(values url.Values, name string, now, fallback time.Time) (time.Time, error) {
	text := values.Get(name)
	if text == "" {
		return fallback.UTC(), nil
	}
	if age, err := usertext.ParseDuration(text); err == nil && age >= 0 {
		return now.Add(-age).UTC(), nil
	}

	t, err := usertext.ParseTime(text, nil)
	if err != nil {
		return t, refuseValue(name, "want a time such as 2027-03-01T18:00:00Z, or a duration before now such as 24h or 7d")
	}
	return t.UTC(), nil
}

// checkGivenOnce returns an error if one of the named parameters has several values or an empty one.
func checkGivenOnce(values url.Values, names ...string) error {
	for _, name := range names {
		if len(values[name]) > 1 || slices.Contains(values[name], "") {
			return refuseValue(name, "give this parameter one value that is not empty")
		}
	}
	return nil
}

func refuseValue(name, hint string) error {
	return hintedError{badRequest(fmt.Sprintf("Invalid value for parameter '%s'", name)), hint}
}
