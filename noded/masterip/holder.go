package masterip

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// Config configures a Holder.
type Config struct {
	Kernel Kernel      // nil means System
	File   string      // path of the file that records which address noded set; required
	Look   func() Want // returns the current input for Decide; required
	Log    *zap.Logger // nil disables logging

	// APIPort is the TCP port of the remote API, whose connections delay a move of the address.
	APIPort uint16

	// Tell is called after noded has set or removed the cluster address. It is not called when the
	// kernel removes an expired address. Tell may be nil and must not block.
	Tell func(m cluster.MasterAddress, held bool)
}

// Status describes the cluster address on this node.
type Status struct {
	Address *cluster.MasterAddress // nil if no cluster address is configured and this node holds none
	Held    bool
	Problem string // error text of the last check, or "" if it succeeded
}

// checkInterval is the interval between checks of the cluster address. It bounds how long a change by another
// program goes unnoticed.
const checkInterval = 5 * time.Second

// announceAt lists the delays, from the moment the address was set, at which it is announced to the
// local network. The announcement is repeated because packets may be lost.
var announceAt = []time.Duration{0, 300 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second}

// Holder adds the cluster address to its network device while this node is master, and removes it
// otherwise.
type Holder struct {
	cfg  Config
	wake chan struct{}

	// The following fields are used only by Run's goroutine.
	mine              *cluster.MasterAddress // address that noded has set, as recorded in cfg.File, or nil
	taken             time.Time              // when this process set the address
	announcementsSent int                    // number of announcements sent since the address was set
	next              time.Time              // when the next announcement is due; zero if none is left
	wasElsewhere      bool                   // another node was the master since this node last held the address

	mu     sync.Mutex
	status Status
}

// New returns a Holder; Run starts it.
func New(cfg Config) (*Holder, error) {
	if cfg.File == "" || cfg.Look == nil {
		return nil, errors.New("make holder of the cluster address: a file and a view are required")
	}

	if cfg.Kernel == nil {
		cfg.Kernel = System
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if cfg.Tell == nil {
		cfg.Tell = func(cluster.MasterAddress, bool) {}
	}

	return &Holder{cfg: cfg, wake: make(chan struct{}, 1)}, nil
}

// Poke makes Run check the cluster address at once. It never blocks.
func (h *Holder) Poke() {
	task.Poke(h.wake)
}

// Status returns the state of the cluster address as of the last check.
func (h *Holder) Status() Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.status
}

// Run sets, renews or removes the cluster address as the map requires, until ctx is done. It then
// leaves the address in place: the next noded process takes it over, or the kernel removes it when its
// lifetime expires.
func (h *Holder) Run(ctx context.Context) error {
	var err error
	if h.mine, err = readRecord(h.cfg.File); err != nil {
		h.cfg.Log.Warn("cannot read which address this node holds", zap.Error(err))
	}

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-h.wake:
		case <-ctx.Done():
			return nil
		}

		want := h.awaitHandover(ctx)
		h.reconcile(want)
		timer.Reset(h.nextCheckDelay(want))
	}
}

// nextCheckDelay returns how long Run waits for its next check, unless Poke wakes it earlier.
func (h *Holder) nextCheckDelay(w Want) time.Duration {
	wait := task.Align(checkInterval)
	if w.Left > 0 {
		// Wake up when the lease expires, because there is no notification of that.
		wait = min(wait, w.Left)
	}
	if !h.next.IsZero() {
		wait = min(wait, max(0, time.Until(h.next)))
	}
	return wait
}

// reconcile sets, renews or removes the cluster address as w requires, and stores the result for Status.
func (h *Holder) reconcile(w Want) {
	act, life := Decide(w)
	h.next = time.Time{}
	h.wasElsewhere = act != Hold && (h.wasElsewhere || (w.Address != nil && !w.Master))
	s := Status{Address: w.Address}
	var err error

	if h.mine != nil && (act == Drop || *h.mine != *w.Address) {
		if s.Held, err = h.drop(); err != nil && s.Address == nil {
			s.Address = h.mine
		}
	}
	if err == nil && act == Hold {
		s.Held, err = h.hold(*w.Address, life)
	}
	if act == Keep {
		s.Held, err = h.isStillSet(*w.Address)
	}

	if err != nil {
		s.Problem = err.Error()
	}
	h.setStatus(s)
}

func (h *Holder) setStatus(s Status) {
	h.mu.Lock()
	old := h.status
	h.status = s
	h.mu.Unlock()
	if s.Held != old.Held && s.Address != nil {
		h.cfg.Log.Info("cluster address", zap.Stringer("address", s.Address.Address), zap.String("netdev", s.Address.Netdev), zap.Bool("held", s.Held))
	}
	if s.Problem != "" && s.Problem != old.Problem {
		h.cfg.Log.Error("the cluster address is not as it should be", zap.String("why", s.Problem))
	}
}

// drop removes the address that noded set, and reports whether it is still there.
func (h *Holder) drop() (held bool, err error) {
	if stood, err := release(h.cfg.Kernel, *h.mine); err != nil {
		return true, err
	} else if stood {
		h.cfg.Tell(*h.mine, false)
	}
	h.mine = nil
	h.taken = time.Time{}
	if err := removeRecord(h.cfg.File); err != nil {
		// Only warn, since the address itself has been removed.
		h.cfg.Log.Warn("cannot remove the record of an address that was removed", zap.Error(err))
	}
	return false, nil
}

// release removes an address that noded set, and reports whether it was there.
func release(k Kernel, m cluster.MasterAddress) (stood bool, err error) {
	places, err := k.Places()
	if err != nil {
		return false, err
	}
	here, _ := find(places, m)
	if here == nil {
		return false, nil
	}
	return true, k.Delete(here.Netdev, here.Prefix)
}

// hold sets the address on its device, or renews its lifetime.
func (h *Holder) hold(m cluster.MasterAddress, life time.Duration) (held bool, err error) {
	places, err := h.cfg.Kernel.Places()
	if err != nil {
		return false, err
	}

	here, elsewhere := find(places, m)
	if elsewhere != nil || (here != nil && h.mine == nil) {
		on := elsewhere
		if on == nil {
			on = here
		}
		return here != nil && h.mine != nil, fmt.Errorf("%s is on %s already, and not by this noded; it is left alone", on.Prefix, on.Netdev)
	}

	if h.mine == nil {
		if err := writeRecord(h.cfg.File, m); err != nil {
			// Set the address anyway. Without the file, a restarted noded will assume that somebody
			// else set the address, until the address expires.
			h.cfg.Log.Warn("cannot record that this node holds the cluster address", zap.Error(err))
		}
		h.mine = &m
	}

	prefix := prefixFor(places, m)
	if here != nil {
		prefix = here.Prefix
	}
	if err := h.cfg.Kernel.Set(m.Netdev, prefix, life); err != nil {
		return false, err
	}

	if here == nil {
		h.cfg.Tell(m, true)
	}
	if here == nil || h.taken.IsZero() {
		h.taken = time.Now()
		h.announcementsSent = 0
	}

	return true, h.announce(m)
}

// announce sends the ARP or neighbour announcements for m that are due according to announceAt, and
// schedules the next one.
func (h *Holder) announce(m cluster.MasterAddress) error {
	for h.announcementsSent < len(announceAt) && time.Since(h.taken) >= announceAt[h.announcementsSent] {
		h.announcementsSent++
		if err := h.cfg.Kernel.Announce(m.Netdev, m.Address.Addr()); err != nil {
			return err
		}
	}
	if h.announcementsSent < len(announceAt) {
		h.next = h.taken.Add(announceAt[h.announcementsSent])
	}
	return nil
}

// isStillSet reports whether an earlier noded process set the address m, and it is still on its device.
func (h *Holder) isStillSet(m cluster.MasterAddress) (bool, error) {
	if h.mine == nil || *h.mine != m {
		return false, nil
	}
	places, err := h.cfg.Kernel.Places()
	here, _ := find(places, m)
	return here != nil, err
}

// Release removes the address that a stopped Holder has left in place, and deletes file, the record of
// that address. A nil k means System.
func Release(k Kernel, file string) error {
	m, err := readRecord(file)
	if err != nil || m == nil {
		// Without a readable record, leave any address for the kernel to remove when its lifetime
		// expires.
		return removeRecord(file)
	}
	if k == nil {
		k = System
	}
	if _, err := release(k, *m); err != nil {
		return fmt.Errorf("give up the cluster address: %w", err)
	}
	return removeRecord(file)
}
