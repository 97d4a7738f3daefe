package rapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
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
		parameter{"event"}, parameter{"request"}, parameter{"limit"}, parameter{"about"},
	)
	auditAccessInput = withoutBody(parameter{"on"}, parameter{"node"})
)

// searchAuditLogs returns the matching events from the audit logs of the nodes.
func (a *api) searchAuditLogs(r *http.Request) (any, error) {
	q, err := parseAuditQuery(r.URL.Query(), a.now())
	if err != nil {
		return nil, err
	}
	return a.planSearch(r, func(s *state.State, nodes []*state.Node) (any, error) {
		found, err := a.b.SearchAudit(r.Context(), s, nodes, resolveAbout(s, q))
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

	day, err := usertext.ParseDay(values.Get("on"), a.now())
	if err != nil || day.Unix() < 0 {
		return nil, refuseValue("on", "want a day in UTC, such as 2027-03-01, today or yesterday")
	}
	if day.After(a.now()) {
		return nil, refuseValue("on", "the day "+day.Format(time.DateOnly)+" has not begun in UTC")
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
	nodes, err := selectNodes(s, splitLists(r.URL.Query()["node"]))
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
	if err := checkGivenOnce(values, "since", "until", "person", "request", "limit", "about"); err != nil {
		return q, err
	}

	since, err := parseMoment(values, "since", now)
	if err != nil {
		return q, err
	}
	until, err := parseMoment(values, "until", now)
	if err != nil {
		return q, err
	}
	period := usertext.MakePeriod(since, until, now.UTC())
	q.Since, q.Until = period.Since.Time, period.Until.Time

	q.Limit, err = strconv.Atoi(cmp.Or(values.Get("limit"), strconv.Itoa(auditsearch.DefaultLimit)))
	if err != nil {
		return q, refuseValue("limit", fmt.Sprintf("want a number from 1 to %d", auditsearch.MaxLimit))
	}

	q.Person = values.Get("person")
	q.RequestID = values.Get("request")
	q.About = values.Get("about")
	if name, err := cluster.ParseName(q.About); err == nil {
		q.About = string(name)
	}
	for _, act := range splitLists(values["event"]) {
		q.Acts = append(q.Acts, audit.Act(act))
	}

	if err := q.Check(); err != nil {
		return q, badRequest(err.Error())
	}
	return q, nil
}

// parseMoment returns the moment in the named parameter, or the zero Moment if the parameter is absent. Days, and
// times without an offset, are in UTC.
func parseMoment(values url.Values, name string, now time.Time) (usertext.Moment, error) {
	text := values.Get(name)
	if text == "" {
		return usertext.Moment{}, nil
	}

	// Two forms differ from those of the command, and clients may rely on them: a duration may have a plus
	// sign, and a date with a time zone is the first instant of that day, even as the end of a period.
	if age, err := usertext.ParseDuration(text); err == nil && age >= 0 {
		text = age.String()
	} else if t, err := usertext.ParseTime(text, nil); err == nil {
		text = t.UTC().Format(time.RFC3339Nano)
	}

	m, err := usertext.ParseMoment(text, now.UTC())
	if err != nil {
		return m, refuseValue(name, err.Error())
	}
	return m, nil
}

// resolveAbout returns q with the full name and the UUID of the node Query.About, as far as they are known. The
// cluster need not have that node.
func resolveAbout(s *state.State, q auditsearch.Query) auditsearch.Query {
	if n := s.Find(q.About); n != nil {
		q.About = string(n.Name)
		q.AboutID = n.UUID
	} else if id, err := cluster.ParseUUID(q.About); err == nil {
		q.AboutID = id
	}
	return q
}

// splitLists returns the items of values, each of which is a comma-separated list.
func splitLists(values []string) (items []string) {
	for _, list := range values {
		items = append(items, strings.Split(list, ",")...)
	}
	return items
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
