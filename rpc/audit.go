package rpc

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
)

// Rate limit for logging the refused calls of one peer, so that no peer can fill the disk or push other
// peers' lines out of the log. Refusals over the limit are only counted.
const (
	auditRate  = rate.Limit(5)
	auditBurst = 100
	auditPeers = 4096 // maximum number of peers whose log rate is tracked
)

// auditKey identifies a peer for the rate limit on log lines: by its certificate digest if it has
// authenticated, otherwise by its IP address.
type auditKey struct {
	ip     netip.Addr
	digest cluster.Digest
}

type auditState struct {
	limiter    *rate.Limiter
	suppressed int64
}

// auditor counts refused calls by reason, and decides which of them are logged. The reasons are error
// codes, so the number of counters is bounded.
type auditor struct {
	mu    sync.Mutex
	count map[string]int64
	peers map[auditKey]*auditState
}

func newAuditor() *auditor {
	return &auditor{count: map[string]int64{}, peers: map[auditKey]*auditState{}}
}

func (a *auditor) add(reason cluster.Code) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.count[string(reason)]++
}

// countRefusal counts a refusal and reports whether to log it. suppressed is the number of
// refusals of this peer since the last one that was logged.
func (a *auditor) countRefusal(reason cluster.Code, key auditKey, now time.Time) (suppressed int64, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.count[string(reason)]++

	s := a.peers[key]
	if s == nil {
		if len(a.peers) >= auditPeers {
			clear(a.peers)
		}
		s = &auditState{limiter: rate.NewLimiter(auditRate, auditBurst)}
		a.peers[key] = s
	}

	if !s.limiter.AllowN(now, 1) {
		s.suppressed++
		return 0, false
	}
	suppressed, s.suppressed = s.suppressed, 0
	return suppressed, true
}

// AuditTo returns a function that writes refusals to an audit log.
func AuditTo(log *audit.Log) func(Refusal) {
	return func(r Refusal) {
		log.Write(audit.Event{
			Act:    audit.RPCRefused,
			Op:     r.Method,
			Caller: audit.Caller{PeerNode: r.PeerNode, PeerDigest: r.PeerDigest, Remote: r.Remote, RequestID: r.RequestID},
		}.Of(&cluster.Error{Code: r.Reason}))
	}
}

// Served is the audit record of a call that changed this node.
type Served struct {
	audit.Caller
	Method string
	Stamp  Stamp
}

// Caller returns the identity of the peer that made the request, for the audit log.
func (q *Request) Caller() audit.Caller {
	return audit.Caller{PeerNode: q.Grant.Node, PeerDigest: q.Grant.Digest, Remote: q.conn.RemoteAddr().String(), RequestID: q.ID}
}

// LocalCaller returns the identity of whoever sent r on a unix socket, for the audit log. request is
// the request ID.
func LocalCaller(r *http.Request, request string) audit.Caller {
	named := audit.CallerOf(r.Context())
	c := audit.Caller{Person: named.Person, Remote: named.Remote, RequestID: request}
	if uid, ok := LocalUID(r.Context()); ok {
		c.UID = &uid
		c.Actor = LocalActor(uid)
	}
	return c
}

// LocalActor returns the name under which jobs and the audit log record a call that the user uid made
// on a unix socket.
func LocalActor(uid uint32) string {
	if uid != 0 {
		return fmt.Sprintf("uid %d (local socket)", uid)
	}
	return "root (local socket)"
}

// Refusals returns the number of refusals by reason since the start.
func (s *Server) Refusals() map[string]int64 {
	s.auditor.mu.Lock()
	defer s.auditor.mu.Unlock()
	return maps.Clone(s.auditor.count)
}

// audit counts a refused call on c, and logs it unless the peer has exceeded its log rate.
func (s *Server) audit(c *conn, r Refusal) {
	key := auditKey{ip: c.ip}
	if c.peer.HasCert {
		key = auditKey{digest: c.peer.Digest}
	}

	r.Remote = c.RemoteAddr().String()
	if s.cfg.Refused != nil {
		s.cfg.Refused(r)
	}

	suppressed, ok := s.auditor.countRefusal(r.Reason, key, s.cfg.Now())
	if !ok {
		return
	}

	fields := []zap.Field{
		zap.String("reason", string(r.Reason)), zap.String("peer_digest", orNone(r.PeerDigest)), zap.String("peer_node", orNone(r.PeerNode)),
		zap.String("method", r.Method), zap.String("remote", r.Remote), zap.String("request_id", r.RequestID),
	}
	if suppressed > 0 {
		fields = append(fields, zap.Int64("suppressed", suppressed))
	}
	s.log.Warn("rpc refused", fields...)
}

// orNone returns v.String(), or "" if v is zero.
func orNone(v interface {
	IsZero() bool
	String() string
},
) string {
	if v.IsZero() {
		return ""
	}
	return v.String()
}
