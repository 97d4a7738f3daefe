package rpc

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/tests/harness/memnet"
)

// TestAbandonedCallDoesNotArriveLater: once the client has closed a connection that brought no
// answer, the server does not get its calls, even if the network works again.
func TestAbandonedCallDoesNotArriveLater(t *testing.T) {
	for name, c := range map[string]struct{ limit, outage time.Duration }{
		"closed at the call's time limit": {2 * deadConnSilence, 2 * deadConnSilence},
		"closed for an unanswered ping":   {deadConnSilence / 2, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				network := memnet.New()
				defer network.Close()
				one, four := network.Host(ct.Addr(1)), network.Host(ct.Addr(4))
				l, err := four.Listen("tcp", netip.AddrPortFrom(ct.Addr(4), 1811))
				if err != nil {
					t.Fatal(err)
				}
				var arrived atomic.Int64
				cfg := w.config(4, pki.KindServer, l, nil, nil)
				cfg.Called = func(*Request) { arrived.Add(1) }
				srv, err := NewServer(cfg)
				if err != nil {
					t.Fatal(err)
				}
				srv.Handle(MethodSeen, func(context.Context, *Request) (any, error) { return Seen{}, nil })
				go func() { _ = srv.Run(t.Context()) }()
				client := w.client(pki.KindCandidate, 1, nil, func(cfg *ClientConfig) {
					cfg.Dial = func(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
						return one.Dial(ctx, to)
					}
				})
				defer client.Close()
				ask := func() error {
					ctx, cancel := context.WithTimeout(t.Context(), c.limit)
					defer cancel()
					return client.Call(ctx, Target{Node: ct.NodeID(4)}, MethodSeen, "", nil, &Seen{})
				}
				// A late call races with its cancellation, so one round could miss it.
				for range 10 {
					if err := ask(); err != nil {
						t.Fatal(err)
					}
					before := arrived.Load()
					network.Partition([]netip.Addr{ct.Addr(1)}, []netip.Addr{ct.Addr(4)})
					wantCode(t, "partitioned", ask(), cluster.CodeUnavailable)
					time.Sleep(c.outage - c.limit) // why-sleep: virtual time, the rest of the outage
					network.Heal()
					time.Sleep(time.Minute) // why-sleep: virtual time, in which a late call would arrive
					if arrived.Load() != before {
						t.Fatal("the call arrived after the partition")
					}
				}
			})
		})
	}
}
