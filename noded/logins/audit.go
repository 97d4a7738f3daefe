package logins

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/noded/system"
)

// Owner is the person or node that an SSH key belongs to, or last belonged to. At most one of the two is
// set.
type Owner struct {
	Person string
	Node   cluster.Name

	// Comment is the comment of a key that Rolekey does not manage, if root's key files have or had that key.
	Comment string

	IsFormer bool // true if the map in force does not list the key
}

// Rate limits for audit log lines about logins. Each key is limited separately, so that a flood of
// logins cannot hide those of another person. The limit for nodes is low, because they log in during
// every cluster verification.
const (
	personBurst, personInterval = 60, 10 * time.Second
	nodeBurst, nodeInterval     = 1, time.Hour

	// Once maxForeignKeys keys have their own rate limit, further keys without a known owner share a
	// single one.
	maxForeignKeys = 64
)

// loginQuota rate-limits the audit log lines for the logins of one key, and counts the lines that were
// suppressed.
type loginQuota struct {
	limiter *rate.Limiter
	omitted int64
}

// loginQuotas holds the audit rate limits, keyed by authentication method and key fingerprint. The
// fingerprint is empty for logins without a key.
type loginQuotas map[string]*loginQuota

// admitLine reports whether the rate limit allows an audit log line for the login e. If so, omitted is
// the number of lines that this limit has suppressed since it last allowed one.
func (q loginQuotas) admitLine(e system.Login, owner Owner, now time.Time) (omitted int64, ok bool) {
	// A key gets a new quota when the map drops it, so that its earlier logins cannot hide a later one.
	quota := q.findQuota(fmt.Sprint(e.Method, " ", e.Key, " ", owner.IsFormer), owner, now)
	if !quota.limiter.AllowN(now, 1) {
		quota.omitted++
		return 0, false
	}
	omitted, quota.omitted = quota.omitted, 0
	return omitted, true
}

func (q loginQuotas) findQuota(name string, owner Owner, now time.Time) *loginQuota {
	if q[name] == nil && len(q) >= maxForeignKeys {
		q.dropIdle(now)
		if owner == (Owner{}) && len(q) >= maxForeignKeys {
			name = ""
		}
	}

	if q[name] == nil {
		q[name] = &loginQuota{limiter: rate.NewLimiter(rate.Every(personInterval), personBurst)}
		if owner.Node != "" && !owner.IsFormer {
			q[name].limiter = rate.NewLimiter(rate.Every(nodeInterval), nodeBurst)
		}
	}
	return q[name]
}

// dropIdle deletes the quotas that are equivalent to a new one: their limiter is full, and they have no
// suppressed lines to report.
func (q loginQuotas) dropIdle(now time.Time) {
	for name, quota := range q {
		if quota.omitted == 0 && quota.limiter.TokensAt(now) >= float64(quota.limiter.Burst()) {
			delete(q, name)
		}
	}
}

// auditLogin writes the login e to the audit log, subject to the rate limit. It is called only from
// followJournal's goroutine.
func (s *Sessions) auditLogin(e system.Login) {
	owner := s.findOwner(e.Key)
	omitted, ok := s.quotas.admitLine(e, owner, time.Now())
	if !ok {
		return
	}

	event := audit.Event{
		Act:    audit.SSHLogin,
		Caller: audit.Caller{Person: owner.Person, Remote: formatRemote(e.From)},
		Op:     e.Method,
		Target: fmt.Sprintf("pid %d", e.PID),
		Count:  omitted,
		Time:   e.Time,
	}
	if e.Key != "" {
		event.After = audit.Values{"key": e.Key}
	}
	if owner.Node != "" {
		event.Actor = "node " + string(owner.Node)
	}

	s.cfg.Audit.Write(event)
	s.record.markAudited(e.Monotonic)
}

// findOwner returns the present or last owner of the key with the given fingerprint, or the zero Owner.
func (s *Sessions) findOwner(key string) Owner {
	if s.cfg.FindOwner == nil {
		return Owner{}
	}
	return s.cfg.FindOwner(key)
}

// auditEnd writes an audit log line for each sshd process of a login that is being ended. If the login
// is merely suspected of using a revoked key, the line lists the key and its owner as "possible", and
// is not attributed to that person.
func (s *Sessions) auditEnd(l *login, v verdict) {
	for _, p := range l.serves {
		e := audit.Event{
			Act:    audit.SessionsEnded,
			Caller: audit.Caller{Remote: formatRemote(l.conn.Remote)},
			Op:     string(v.cause),
			Target: fmt.Sprintf("pid %d", p.PID),
			Before: audit.Values{"process": p.Title},
		}

		switch keys := l.listCertainKeys(); {
		case v.cause == byPossibleKey:
			e.Before["possible_key"] = v.key
			if v.person != "" {
				e.Before["possible_person"] = v.person
			}
		case v.cause == byKey:
			e.Person, e.Before["key"] = v.person, v.key
		case len(keys) > 0:
			e.Person = s.findOwner(keys[0]).Person
			e.Before["key"] = strings.Join(keys, ",")
		}

		s.cfg.Audit.Write(e)
	}
}

// formatRemote formats a client's address. It returns "" for a login that has none.
func formatRemote(from netip.AddrPort) string {
	if !from.IsValid() {
		return ""
	}
	return from.String()
}
