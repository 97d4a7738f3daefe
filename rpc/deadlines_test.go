package rpc

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/pki"
	"rolekey/tests/harness/memnet"
)

// runWithRestedServer runs a test several times in virtual time, each at another moment of the
// pause of enforceDeadlines. The client shows no certificate.
func runWithRestedServer(t *testing.T, handlers map[string]Handler, test func(t *testing.T, srv *node, c *Client)) {
	for _, rest := range []time.Duration{time.Millisecond, 4300 * time.Millisecond, 9900 * time.Millisecond, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			w, network := newWorld(t), memnet.New()
			t.Cleanup(network.Close)
			l, err := network.Host(ct.Addr(4)).Listen("tcp", netip.AddrPortFrom(ct.Addr(4), cluster.DefaultPorts.Noded))
			if err != nil {
				t.Fatal(err)
			}
			srv := w.serveOn(l, 4, pki.KindServer, handlers)
			c := w.client("", 0, srv, func(c *ClientConfig) {
				c.Dial = func(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
					return network.Host(ct.Addr(1)).Dial(ctx, srv.addr)
				}
			})
			time.Sleep(rest)
			test(t, srv, c)
		})
	}
}

// wantEndAt fails unless a limit that began at a time has ended within the last round of enforceDeadlines.
func wantEndAt(t *testing.T, began time.Time, limit time.Duration) {
	t.Helper()
	if took := time.Since(began); took < limit || took > limit+longestRound+10*time.Millisecond {
		t.Errorf("a limit of %s ended after %s", limit, took)
	}
}

// withoutTimeout returns a method for which only the server has a time limit.
func withoutTimeout(m Method) Method {
	m.Timeout = 0
	return m
}

func TestDeadlineLoopSleepsAtRest(t *testing.T) {
	runWithRestedServer(t, nil, func(t *testing.T, srv *node, c *Client) {
		if err := call(t, c, MethodVersion); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if pause := srv.inspectAll(time.Now()); pause != quickCall {
			t.Errorf("enforceDeadlines sleeps for %s, want %s", pause, quickCall)
		}
	})
}

func TestDeadlineEndsCallOnTime(t *testing.T) {
	hang := func(ctx context.Context, _ *Request) (any, error) { <-ctx.Done(); return nil, nil }
	runWithRestedServer(t, map[string]Handler{MethodVersion.Name: hang}, func(t *testing.T, _ *node, c *Client) {
		began := time.Now()
		if err := c.Call(t.Context(), Target{Node: ct.NodeID(4)}, withoutTimeout(MethodVersion), "", nil, nil); err != nil {
			t.Error(err)
		}
		wantEndAt(t, began, slack.Add(MethodVersion.Timeout))
	})
}

func TestDeadlineEndsBodyOnTime(t *testing.T) {
	read := func(_ context.Context, q *Request) (any, error) { return io.ReadAll(q.HTTP.Body) }
	for sent, limit := range map[int]time.Duration{1: DefaultLimits.Body, freeBody + 1: largeTime} {
		runWithRestedServer(t, map[string]Handler{MethodMapPut.Name: read}, func(t *testing.T, _ *node, c *Client) {
			body, w := io.Pipe()
			defer w.Close()
			go func() { _, _ = w.Write(make([]byte, sent)) }()
			began := time.Now()
			err := c.Call(t.Context(), Target{Node: ct.NodeID(4)}, withoutTimeout(MethodMapPut), "", body, nil)
			wantCode(t, "a body that never ends", err, cluster.CodeUnavailable)
			wantEndAt(t, began, limit)
		})
	}
}

func TestDeadlineClosesIdleConnectionOnTime(t *testing.T) {
	runWithRestedServer(t, nil, func(t *testing.T, srv *node, c *Client) {
		c.transport.IdleConnTimeout = 0 // or the client closes it first
		if err := call(t, c, MethodVersion); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for len(srv.conns.listConnections()) > 0 && time.Since(began) < time.Hour {
			time.Sleep(100 * time.Millisecond)
			synctest.Wait()
		}
		wantEndAt(t, began, DefaultLimits.Idle)
	})
}
