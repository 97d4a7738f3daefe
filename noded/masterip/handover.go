package masterip

import (
	"context"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// handoverPoll is the interval between checks whether the address can move. It is short, because a
// client that connects to the old master in the meantime gets no change accepted.
const handoverPoll = 5 * time.Millisecond

// awaitHandover delays a move of the cluster address until the remote API has finished its answers at
// that address, for at most cluster.AddressHandoverLimit. An earlier move would cut off these answers,
// including the one to the failover itself. awaitHandover returns what is wanted after the wait.
func (h *Holder) awaitHandover(ctx context.Context) Want {
	ctx, cancel := context.WithTimeout(ctx, cluster.AddressHandoverLimit)
	defer cancel()

	for {
		w := h.cfg.Look()
		mustWait := h.isServingLostAddress(w) || h.isPredecessorServing(w)
		if !mustWait || task.Pause(ctx, handoverPoll, nil) != nil {
			return h.cfg.Look()
		}
	}
}

// isServingLostAddress reports whether this node must give up its address, but the remote API still has
// connections there. The expiry of the lease does not count, because it must take effect at once.
func (h *Holder) isServingLostAddress(w Want) bool {
	if h.mine == nil {
		return false
	}
	addr := h.mine.Address.Addr()
	if w.Master && w.Address != nil && w.Address.Address.Addr() == addr {
		return false
	}

	isServing, err := h.cfg.Kernel.HasConnections(netip.AddrPortFrom(addr, h.cfg.APIPort))
	if err != nil {
		h.cfg.Log.Warn("cannot wait for the remote API's answers at the cluster address", zap.Error(err))
	}
	return isServing
}

// isPredecessorServing reports whether this node has just become the master, and the remote API of the
// old master still accepts connections at the address.
func (h *Holder) isPredecessorServing(w Want) bool {
	act, _ := Decide(w)
	isTakingOver := act == Hold && h.wasElsewhere && h.mine == nil
	return isTakingOver && h.cfg.Kernel.CanConnect(netip.AddrPortFrom(w.Address.Address.Addr(), h.cfg.APIPort))
}
