package masterd

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// heldAddress is a cluster address that this node holds as the master, or has just lost.
type heldAddress struct {
	addr netip.Addr
	held context.Context // canceled when the node has lost the address
}

// followAddress serves the cluster address for as long as the replicated state lists this node as the
// master, and for cluster.AddressHandoverLimit longer, so that running requests get their answers. It
// does not wait for noded to assign the address to this machine.
//
// followAddress runs the callback for an address that needs a listener of its own. A masterd that
// listens on all addresses needs none.
func (s *server) followAddress(ctx context.Context, serve func(context.Context, netip.AddrPort)) error {
	var current netip.Addr
	var handedOver <-chan time.Time
	lose := func() {}

	listeners := map[netip.Addr]func(){} // each function closes the listener on its address
	closeFormer := func() {
		for addr, end := range listeners {
			if addr != current {
				end()
				delete(listeners, addr)
			}
		}
	}

	for {
		changed := s.Raft.Watch() // call Watch before reading the state, so that no change is missed
		if addr := s.findHeldAddress(); addr != current {
			lose()
			current = addr
			handedOver = time.After(cluster.AddressHandoverLimit)
			if addr.IsValid() {
				lose = s.holdAddress(addr)
			}
			if addr.IsValid() && len(s.Addresses) > 0 && listeners[addr] == nil {
				listeners[addr] = begin(ctx, func(ctx context.Context) { serve(ctx, netip.AddrPortFrom(addr, s.Self.Ports.RAPI)) })
			}
		}

		select {
		case <-changed:
		case <-handedOver:
			closeFormer()
			if !current.IsValid() {
				s.address.Store(nil)
			}
		case <-ctx.Done():
			current = netip.Addr{}
			closeFormer()
			return context.Cause(ctx)
		}
	}
}

// findHeldAddress returns the cluster address if this node is the master, and the zero value otherwise.
// An address on which masterd listens in any case is the machine's own, and does not move.
func (s *server) findHeldAddress() netip.Addr {
	st := s.Raft.State()
	a := st.Params.MasterAddress
	if a == nil || st.Master != s.Self.UUID || slices.Contains(s.Addresses, a.Address.Addr()) {
		return netip.Addr{}
	}
	return a.Address.Addr()
}

// holdAddress records addr as the cluster address. The caller calls lose when the node has lost it.
func (s *server) holdAddress(addr netip.Addr) (lose func()) {
	held, lose := context.WithCancel(context.Background())
	s.address.Store(&heldAddress{addr, held})
	return lose
}

// ServeHTTP passes a request to the remote API, and keeps connections to the cluster address short.
// noded lets the address move only when it has no connections, and a client would not notice that an
// open connection has lost its peer.
//
// So each answer at that address closes its connection. When the node loses the address, reads that
// are waiting, such as for a job, are canceled. Changes run to their end.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a := s.address.Load()
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if a == nil || !ok || local.AddrPort().Addr().Unmap().WithZone("") != a.addr {
		s.Handler.ServeHTTP(w, r)
		return
	}

	w.Header().Set("Connection", "close")
	if r.Method == http.MethodGet {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(a.held, cancel)()
		r = r.WithContext(ctx)
	}
	s.Handler.ServeHTTP(w, r)
}
