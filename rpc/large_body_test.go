package rpc

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/pki"
)

// newLargeRequest returns a delivery of member n, whose body does not announce its size.
func (s *node) newLargeRequest(n int, body string) *Request {
	q := s.newRequest(MethodMapPut)
	q.conn.peer = *s.w.peer(pki.KindIdentity, n)
	q.HTTP.Body = io.NopCloser(strings.NewReader(body))
	q.HTTP.ContentLength = -1
	return q
}

// TestLargeBodyReturnsItsTurn: a read lock that is not released would block the deliveries of all members.
func TestLargeBodyReturnsItsTurn(t *testing.T) {
	const limit = 2 * freeBody
	decode := func(q *Request) error { return q.Decode(new(struct{})) }
	drain := func(q *Request) error {
		_, err := io.Copy(io.Discard, q.HTTP.Body)
		return err
	}

	for name, c := range map[string]struct {
		size int
		read func(*Request) error
		code cluster.Code
		held int // 1 if the read lock is held while the handler goes on
	}{
		"decoded":     {size: limit, read: decode},
		"too large":   {size: limit + 1, read: decode, code: cluster.CodeTooLarge},
		"not decoded": {size: limit, read: drain, held: 1},
		"small":       {size: freeBody - 1, read: drain},
	} {
		srv := newWorld(t).serve(4, nil, func(c *ServerConfig) { c.Limits.LargeBody = limit })
		held := -1
		handle := func(_ context.Context, q *Request) (any, error) {
			wantCode(t, name, c.read(q), c.code)
			held = len(srv.bodyQueue.readLock)
			return nil, nil
		}

		q := srv.newLargeRequest(5, "{}"+strings.Repeat(" ", c.size-2))
		srv.serve(q.method, handle, httptest.NewRecorder(), q.HTTP)
		if left := len(srv.bodyQueue.readLock); held != c.held || left != 0 {
			t.Errorf("%s: got %d turns in the handler and %d after it, want %d and 0", name, held, left, c.held)
		}
		wantNoSlots(t, srv)
	}
}

// TestLargeBodyCountsForItsPeer: a body that waits for the read lock excludes only those of the same peer.
func TestLargeBodyCountsForItsPeer(t *testing.T) {
	srv := newWorld(t).serve(4, nil)
	first := srv.newLargeRequest(5, "")
	grant := srv.classify(srv.cfg.View(), first.conn)
	key, _ := srv.slots.acquireSlot(first.conn, &grant)
	srv.slots.releaseSlot(key)
	srv.bodyQueue.here[key] = true

	for n, want := range map[int]cluster.Code{5: cluster.CodeBusy, 6: ""} {
		got := cluster.Code("not handled")
		handle := func(_ context.Context, q *Request) (any, error) {
			got = cluster.CodeOf(q.Decode(new(struct{})))
			return nil, nil
		}

		q := srv.newLargeRequest(n, "{}"+strings.Repeat(" ", freeBody))
		srv.serve(q.method, handle, httptest.NewRecorder(), q.HTTP)
		if got != want {
			t.Errorf("node %d: got %q, want %q", n, got, want)
		}
	}
}

// TestLargeBodyOfDeliveryIsStreamed: an invalid delivery is refused before all of it is in memory.
func TestLargeBodyOfDeliveryIsStreamed(t *testing.T) {
	body := strings.NewReader(strings.Repeat("x", int(DefaultLimits.LargeBody)))
	r := httptest.NewRequest(MethodMapPut.Verb, "/", body)

	wantCode(t, "no JSON", decodeBody(r, new(MapDelivery)), cluster.CodeBadFormat)
	if body.Len() == 0 {
		t.Error("got the whole body read, want only its beginning")
	}
}

func TestLargeBodyWithoutLengthIsBounded(t *testing.T) {
	srv := newWorld(t).serve(4, nil)
	for _, tier := range []Tier{TierMember, TierCandidate, TierMaster} {
		q := srv.newLargeRequest(5, "{}"+strings.Repeat(" ", smallBody))
		q.method = &MethodHostKeys
		q.Grant.Tier = tier

		wantCode(t, "before reading", srv.boundBody(q, nil), "")
		if err := q.Decode(new(struct{})); cluster.CodeOf(err) != cluster.CodeTooLarge {
			t.Errorf("tier %v: got %v, want %s", tier, err, cluster.CodeTooLarge)
		}
	}
}
