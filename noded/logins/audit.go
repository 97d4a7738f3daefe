package logins

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/noded/internal/systemd"
)

// Owner is the person or the node to whom the map gives a key. At most one field is set.
type Owner struct {
	Person string
	Node   cluster.Name
}

// Limits of the lines about logins. Each key has its own, so that no flood hides another
// person. Nodes log in for every verify.
const (
	personBurst, personInterval = 60, 10 * time.Second
	nodeBurst, nodeInterval     = 1, time.Hour
	maxForeignKeys              = 64 // keys that no map lists; further ones share a limit
)

// loginQuota limits the lines of one key, and counts those that were left out.
type loginQuota struct {
	limiter *rate.Limiter
	omitted int64
}

// loginQuotas has the quotas by fingerprint, or by method for logins without a key.
type loginQuotas map[string]*loginQuota

// admitLine reports whether a login gets a line, and how many before it did not.
func (q loginQuotas) admitLine(e systemd.Login, owner Owner, now time.Time) (omitted int64, ok bool) {
	quota := q.findQuota(e.Method+" "+e.Key, owner, now)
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
		if owner.Node != "" {
			q[name].limiter = rate.NewLimiter(rate.Every(nodeInterval), nodeBurst)
		}
	}
	return q[name]
}

// dropIdle drops the quotas that do not differ from a new one.
func (q loginQuotas) dropIdle(now time.Time) {
	for name, quota := range q {
		if quota.omitted == 0 && quota.limiter.TokensAt(now) >= float64(quota.limiter.Burst()) {
			delete(q, name)
		}
	}
}

// auditLogin writes a line for a login to the account. Only followJournal calls it.
func (s *Sessions) auditLogin(e systemd.Login) {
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

// findOwner returns whose key it is, or was until a revocation during this run.
func (s *Sessions) findOwner(key string) (owner Owner) {
	if s.cfg.FindOwner != nil {
		owner = s.cfg.FindOwner(key)
	}
	if owner == (Owner{}) {
		s.mu.Lock()
		defer s.mu.Unlock()
		owner.Person = s.former[key]
	}
	return owner
}

// auditEnd writes a line for each process of a login that is ended. A connection that only may
// have a revoked key is not attributed to the key's owner.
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
		case v.cause == byDoubt:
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

// formatRemote returns "" for a login without an address.
func formatRemote(from netip.AddrPort) string {
	if !from.IsValid() {
		return ""
	}
	return from.String()
}
