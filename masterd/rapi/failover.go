package rapi

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
	"rolekey/internal/report/audit"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
)

// failOverMaster makes another candidate the master, as gnt-cluster master-failover --to does.
func (a *api) failOverMaster(r *http.Request) (any, error) {
	return decodeCall(a, r, ops.MasterFailover, a.handOverMaster)
}

// defaultTail is the number of audit log lines that are returned if the request has no "lines"
// parameter.
const defaultTail = 100

// readAuditLog returns the last lines of this candidate's audit log.
func (a *api) readAuditLog(r *http.Request) (any, error) {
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

	out.Lines = append(out.Lines, lines...)
	out.More = more
	return out, nil
}

// masterURL returns the URL of the master's API for use in error responses, or "" if it is not known.
// The API does not redirect to the master, because a client that follows a redirect would send its
// password to whichever server answers there.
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
