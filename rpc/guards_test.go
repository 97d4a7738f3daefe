package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/pki"
)

// newRequest returns a call of the master with a valid stamp, on a connection that only the test uses.
func (s *node) newRequest(m Method) *Request {
	near, far := net.Pipe()
	s.w.t.Cleanup(func() { _ = errors.Join(near.Close(), far.Close()) })
	c := newConn(s.Server, near)
	c.peer = *s.w.peer(pki.KindCandidate, 1)
	c.proven = true

	stamp := Stamp{s.w.view.Load().At(), 1}
	ctx := context.WithValue(context.Background(), connKey{}, c)
	r := httptest.NewRequestWithContext(ctx, m.Verb, "/", strings.NewReader("{}"))
	r.Header.Set(StampHeader, stamp.String())

	return &Request{HTTP: r, Stamp: stamp, method: &m, srv: s.Server, conn: c}
}

// Every method that is not listed here needs the master, a fresh map and a valid certificate.
func TestWhoMayCallEachMethod(t *testing.T) {
	type rule struct {
		tier                   Tier
		stale, ended, delivers bool
	}
	rules := map[string]rule{
		"version":            {tier: TierOpen, stale: true},
		"health":             {tier: TierOpen, stale: true},
		"map-put":            {tier: TierOpen, stale: true, delivers: true},
		"beacon-put":         {tier: TierOpen, stale: true, delivers: true},
		"admit":              {tier: TierOpen},
		"map-get":            {tier: TierMember, stale: true, ended: true},
		"roster-get":         {tier: TierMember, stale: true, ended: true},
		"certificate":        {tier: TierMember, ended: true},
		"host-keys":          {tier: TierMember},
		"grants":             {tier: TierMember},
		"grant-certificates": {tier: TierMember},
		"restart-turn":       {tier: TierMember},
		"state":              {tier: TierCandidate},
		"sign":               {tier: TierCandidate, stale: true},
		"raft":               {tier: TierCandidate, stale: true},
		"log-end":            {tier: TierCandidate, stale: true},
		"seen":               {tier: TierCandidate, stale: true},
	}

	for _, m := range slices.Concat(NodedMethods(), MasterdMethods()) {
		want, ok := rules[m.Name]
		if !ok {
			want.tier = TierMaster
		}
		if got := (rule{m.Tier, m.Stale, m.Ended, m.Delivers}); got != want {
			t.Errorf("%s: got %+v, want %+v", m.Name, got, want)
		}

		expired := Grant{Tier: TierMember, Ended: true}
		allowed := want.ended || want.tier == TierOpen
		if got := expired.Allow(&m, nil, true); (got == nil) != allowed {
			t.Errorf("%s by an expired member: got %v, want allowed: %v", m.Name, got, allowed)
		}
	}
}

func TestIdentityInTheMapIsNoMember(t *testing.T) {
	w := newWorld(t)
	p := w.peer(pki.KindIdentity, 1)
	p.Digest = w.peer(pki.KindCandidate, 1).Digest

	if got := Classify(w.view.Load(), p); got.Tier != TierOpen || got.Lack != cluster.CodeIdentityMismatch {
		t.Errorf("got %s and %s, want open and identity_mismatch", got.Tier, got.Lack)
	}
}

func TestWhichCallsAreExpensive(t *testing.T) {
	for name, c := range map[string]struct {
		m    Method
		tier Tier
		want bool
	}{
		"large body":        {Method{MaxBody: smallBody + 1}, TierMember, true},
		"large answer":      {Method{MaxReply: smallBody + 1}, TierMember, true},
		"both small":        {Method{MaxBody: smallBody, MaxReply: smallBody}, TierMember, false},
		"stranger's body":   {Method{MaxBody: 1}, TierOpen, true},
		"stranger, no body": {Method{}, TierOpen, false},
	} {
		if got := c.m.isExpensive(c.tier); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestHandleRefusesUnsafeMethods(t *testing.T) {
	for name, c := range map[string]struct {
		m       Method
		terms   TermStore
		running bool
	}{
		"no timeout":          {},
		"no store for terms":  {m: MethodRepair},
		"change by candidate": {m: Method{Tier: TierCandidate, Mutating: true, Timeout: quickCall}, terms: &terms{}},
		"server runs":         {m: MethodVersion, running: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := NewServer(new(world).config(4, pki.KindServer, nil, nil, c.terms))
			if err != nil {
				t.Fatal(err)
			}
			s.served.Store(c.running)

			defer func() {
				if recover() == nil {
					t.Error("got a registered method, want a panic")
				}
			}()
			s.Handle(c.m, nil)
		})
	}
}

func TestStepsOfACall(t *testing.T) {
	var steps []string
	srv := newWorld(t).serve(4, nil, func(c *ServerConfig) {
		c.Called = func(*Request) { steps = append(steps, "called") }
		c.Served = func(Served) { steps = append(steps, "served") }
	})
	handle := func(ctx context.Context, q *Request) (any, error) {
		steps = append(steps, "handled")
		if audit.CallerOf(ctx).PeerNode == q.Grant.Node {
			steps = append(steps, "attributed")
		}
		err := q.Decode(new(struct{}))
		if q.conn.hasExemptCall() {
			steps = append(steps, "exempt")
		}
		return nil, err
	}

	for name, c := range map[string]struct {
		m           Method
		stamp, want string
	}{
		"query":       {MethodFacts, "", "called handled"},
		"delivery":    {MethodMapPut, "", "called handled attributed exempt"},
		"change":      {MethodRepair, "1.1 1", "called handled attributed served"},
		"wrong stamp": {MethodRepair, "1.2 1", "called"},
		"excess body": {MethodVersion, "", "called"},
	} {
		steps = nil
		r := srv.newRequest(c.m).HTTP
		r.Header.Set(StampHeader, c.stamp)
		srv.serve(&c.m, handle, httptest.NewRecorder(), r)

		if got := strings.Join(steps, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDeliveryIsExemptOnce(t *testing.T) {
	q := &Request{HTTP: &http.Request{}, method: &MethodMapPut, conn: &conn{}}
	for range 2 {
		q.HTTP.Body = io.NopCloser(strings.NewReader("{}"))
		if err := q.Decode(new(struct{})); err != nil || q.conn.exempt != 1 {
			t.Errorf("got %v and %d exempt calls, want success and 1", err, q.conn.exempt)
		}
	}
}

func TestBodyLimitsByTier(t *testing.T) {
	srv := newWorld(t).serve(4, nil)
	for name, c := range map[string]struct {
		m     Method
		tier  Tier
		limit int64
		queue bool
	}{
		"member, small":       {MethodHostKeys, TierMember, smallBody, false},
		"member, delivery":    {MethodMapPut, TierMember, srv.limits.LargeBody, true},
		"candidate, delivery": {MethodMapPut, TierCandidate, 2 * srv.limits.LargeBody, false},
		"candidate, raft":     {MethodRaft, TierCandidate, raftBody, false},
		"master, delivery":    {MethodMapPut, TierMaster, deliveryBody, false},
	} {
		q := srv.newRequest(c.m)
		q.Grant.Tier = c.tier
		q.deadline = time.Now().Add(24 * time.Hour)

		q.HTTP.ContentLength = c.limit + 1
		wantCode(t, name, srv.boundBody(q, nil), cluster.CodeTooLarge)

		q.HTTP.ContentLength = c.limit
		if err := srv.boundBody(q, nil); err != nil {
			t.Fatalf("%s at the limit: got %v, want success", name, err)
		}
		if got := q.patient != nil; got != c.queue {
			t.Errorf("%s waits for its turn: got %v, want %v", name, got, c.queue)
		}
		if got, want := q.body.by.Equal(q.deadline), c.tier >= TierCandidate; got != want {
			t.Errorf("%s has the whole time of the call: got %v, want %v", name, got, want)
		}
	}
}

func TestRejectedCallIsNotAbandoned(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	gone := new(http.Request).WithContext(ended)
	broken := brokenBodyError{io.ErrUnexpectedEOF}

	for name, c := range map[string]struct {
		q   Request
		err error
	}{
		"revoked":      {Request{HTTP: gone, conn: &conn{revoked: true}}, context.Canceled},
		"late body":    {Request{HTTP: gone, conn: &conn{}, body: &timedBody{}}, broken},
		"no body":      {Request{HTTP: gone, conn: &conn{}}, broken},
		"refused":      {Request{HTTP: gone, conn: &conn{}}, errExpired},
		"caller waits": {Request{HTTP: &http.Request{}, conn: &conn{}}, context.Canceled},
	} {
		if c.q.IsAbandoned(c.err) {
			t.Errorf("%s: got an abandoned call, want a refusal", name)
		}
	}
}

func TestEachCheckOfEffect(t *testing.T) {
	srv := newWorld(t).serve(4, nil)
	for name, c := range map[string]struct {
		stored, revoked, canceled, query bool
		disk                             error
		want                             bool
	}{
		"allowed":               {want: true},
		"not mutating":          {query: true},
		"revoked, new stamp":    {revoked: true},
		"revoked, stored stamp": {revoked: true, stored: true},
		"canceled":              {canceled: true, stored: true},
		"disk full":             {disk: io.ErrShortWrite},
	} {
		q := srv.newRequest(MethodRepair)
		q.method.Mutating = !c.query
		q.conn.revoked = c.revoked
		*srv.terms = terms{fail: c.disk}
		if c.stored {
			srv.terms.high = q.Stamp
		}
		ctx, cancel := context.WithCancel(t.Context())
		if c.canceled {
			cancel()
		}

		ran := false
		err := Effect(&callContext{ctx, q}, func() error { ran = true; return nil })
		cancel()

		if ran != c.want || (err == nil) != c.want {
			t.Errorf("%s: got a change: %v (%v), want %v", name, ran, err, c.want)
		}
		if got, want := srv.terms.Highest() == q.Stamp, c.stored || c.want; got != want {
			t.Errorf("%s: got a stored stamp: %v, want %v", name, got, want)
		}
	}
}

func TestRevokedDeliveryEndsItsConnection(t *testing.T) {
	w := newWorld(t)
	srv := w.serve(4, nil)
	q := srv.newRequest(MethodMapPut)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q.conn.cancel.Store(&cancel)
	q.conn.beginCall(q)
	wantCode(t, "decode", q.Decode(new(struct{})), "")
	q.conn.revoked = true

	answer := httptest.NewRecorder()
	srv.answer(answer, q, nil)
	refusal := httptest.NewRecorder()
	srv.refuse(refusal, q, errExpired)
	for _, r := range []*httptest.ResponseRecorder{answer, refusal} {
		if got := r.Header().Get("Connection"); got != "close" {
			t.Errorf("status %d: got Connection %q, want close", r.Code, got)
		}
	}

	synctest.Test(t, func(t *testing.T) {
		q.conn.closeRevoked()
		if ctx.Err() == nil {
			t.Error("got running calls, want them canceled at once")
		}

		time.Sleep(revokedCloseDelay)
		synctest.Wait()
		if !q.conn.closed {
			t.Errorf("got an open socket after %s, want it closed", revokedCloseDelay)
		}
	})
}

func TestReintroduceClosesOnlyUntrustedPeers(t *testing.T) {
	w := newWorld(t)
	srv := w.serve(4, nil)
	w.open(srv, nil)
	c := srv.conns.listConnections()[0]

	for _, untrusted := range []bool{false, true} {
		c.mu.Lock()
		c.untrustedCA = untrusted
		c.mu.Unlock()

		srv.Reintroduce()

		c.mu.Lock()
		if c.closed != untrusted {
			t.Errorf("got a closed socket: %v, want %v", c.closed, untrusted)
		}
		c.mu.Unlock()
	}
}

func TestLateCallIsCanceled(t *testing.T) {
	srv := newWorld(t).serve(4, nil)
	var got error
	handle := func(ctx context.Context, q *Request) (any, error) {
		q.conn.enforceLimits(q.deadline.Add(time.Second))
		got = ctx.Err()
		return nil, nil
	}

	srv.serve(&MethodFacts, handle, httptest.NewRecorder(), srv.newRequest(MethodFacts).HTTP)
	if !errors.Is(got, context.DeadlineExceeded) {
		t.Errorf("got %v, want %v", got, context.DeadlineExceeded)
	}
}
