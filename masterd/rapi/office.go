package rapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/usertext"
	"rolekey/masterd/rapi/wire"
)

// failover makes another candidate the master, as gnt-cluster master-failover --to does.
// This is not a job; docs/rapi.rst says why.
func (a *api) failover(r *http.Request) (any, error) {
	var body wire.Failover
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.To == "" || len(body.To) > 253 {
		return nil, badRequest("Required parameter 'to' is missing")
	}
	if err := a.b.Ready(); err != nil {
		return nil, err
	}
	done, err := a.b.Failover(r.Context(), body.To, audit.Caller{Actor: actor(r), Remote: r.RemoteAddr, RequestID: requestID(r)})
	if err != nil {
		return nil, err
	}
	out := wire.FailoverDone{Master: done.Master, Previous: done.Previous, MapEpoch: done.Version.Epoch, MapVersion: done.Version.Version}
	out.Steps = append([]string{}, done.Steps...)
	return out, nil
}

// defaultTail is the number of lines of the audit log that are returned if the request
// does not name another.
const defaultTail = 100

// audit returns the last lines of this candidate's audit log.
func (a *api) audit(r *http.Request) (any, error) {
	q := r.URL.Query()
	n, err := strconv.Atoi(cmp.Or(q.Get("lines"), strconv.Itoa(defaultTail)))
	if err != nil || n < 1 || n > audit.MaxTail {
		return nil, badRequest("Invalid value for parameter 'lines'")
	}
	var since time.Time
	if text := q.Get("since"); text != "" {
		if since, err = usertext.ParseTime(text, nil); err != nil {
			return nil, badRequest("Invalid value for parameter 'since'")
		}
	}
	out := wire.Audit{Node: a.b.Self(), Lines: []wire.AuditLine{}}
	lines, more, err := a.b.Audit(n, since)
	if err != nil {
		return nil, err
	}
	out.Lines, out.More = append(out.Lines, lines...), more
	return out, nil
}

// masterURL returns the address of the master's API, or "" if it is not known. Errors
// contain it. There is no redirect, because a client that follows one sends its password
// to whatever server answers there.
func masterURL(b Backend, master string) string {
	s, err := b.State()
	if err != nil || master == "" {
		return ""
	}
	n := s.NodeByName(cluster.Name(master))
	if n == nil {
		return ""
	}
	return fmt.Sprintf("https://%s:%d", n.Name, n.Ports.RAPI)
}
