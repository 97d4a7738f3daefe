package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// Gossip sends and receives announcements for one node.
type Gossip struct {
	cfg              Config
	log              *zap.Logger
	in               *mailbox
	out              announcer
	count            counters
	activeInstance   atomic.Pointer[instance] // the running memberlist instance; nil while no sockets are open
	loggedSuspicious atomic.Uint64            // count of suspicious messages when reportSuspicious last logged

	mu      sync.Mutex
	keys    [][]byte // gossip keys; the node sends with the first and accepts all of them
	rekeyed chan struct{}
}

// New validates cfg and returns a Gossip. No sockets are opened until Run is called.
func New(cfg Config) (*Gossip, error) {
	cfg.fill()
	if err := cfg.check(); err != nil {
		return nil, fmt.Errorf("make gossip: %w", err)
	}
	keys, err := checkKeys([]cluster.Secret{cfg.Key})
	if err != nil {
		return nil, fmt.Errorf("make gossip: %w", err)
	}
	g := &Gossip{cfg: cfg, log: cfg.Log, in: newMailbox(), keys: keys, rekeyed: make(chan struct{}, 1)}
	g.out.offered = make(chan struct{}, 1)
	return g, nil
}

// Run gossips until ctx is done, and then tells the other nodes that this node is leaving. If it cannot
// open the sockets, or loses them, it tries again, because a gossip failure must not stop the daemon.
// Call it only once.
func (g *Gossip) Run(ctx context.Context) error {
	group := task.New(ctx)
	group.Go("judge announcements", g.processMessages)
	group.Go("spread announcements", g.spreadAnnouncements)
	group.Go("keep membership", g.runMemberlist)
	return group.Wait()
}

// Rekey changes the gossip keys. The node encrypts with the parameter use, and decrypts with any of
// the given keys. To rotate keys without losing messages, complete each of these calls on all nodes
// before starting the next: Rekey(old, next), Rekey(next, old), Rekey(next).
//
// The change takes effect soon after the call. Dropping a key restarts memberlist and reopens the
// sockets, because memberlist's RemoveKey has a data race.
func (g *Gossip) Rekey(use cluster.Secret, accept ...cluster.Secret) error {
	keys, err := checkKeys(append([]cluster.Secret{use}, accept...))
	if err != nil {
		return fmt.Errorf("change gossip key: %w", err)
	}
	g.mu.Lock()
	g.keys = keys
	g.mu.Unlock()
	task.Poke(g.rekeyed)
	return nil
}

// Stats returns the counters.
func (g *Gossip) Stats() Stats { return g.count.stats() }

func (g *Gossip) currentKeys() [][]byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.keys)
}

// runMemberlist runs memberlist, and starts a new instance whenever one ends.
func (g *Gossip) runMemberlist(ctx context.Context) error {
	wait := minBackoff
	for {
		err := g.session(ctx, func() { wait = minBackoff })
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errReopen) {
			continue
		}

		g.log.Error("gossip is down; trying again", zap.Duration("in", wait), zap.Error(err))
		if !sleep(ctx, wait) {
			return nil
		}
		wait = task.Backoff{First: minBackoff, Max: maxBackoff}.Next(wait)
	}
}

// errReopen is returned by session when memberlist must be restarted with different keys or a different
// advertised address.
var errReopen = errors.New("reopen with other keys or another address")

// session runs one instance of memberlist, and calls the callback once the sockets are open. It returns
// nil if ctx ended, and otherwise errReopen or another error.
func (g *Gossip) session(ctx context.Context, opened func()) error {
	inst, err := open(g, g.currentKeys())
	if err != nil {
		return err
	}

	opened()
	g.activeInstance.Store(inst)
	defer g.activeInstance.Store(nil)
	defer inst.close()

	timer := time.NewTimer(task.Align(tickEvery))
	defer timer.Stop()
	inst.tick()
	for {
		select {
		case <-ctx.Done():
			inst.leave()
			return nil
		case <-inst.transport.lost:
			return errors.New("the sockets were closed")
		case <-g.rekeyed:
			if !inst.adopt(g.currentKeys()) {
				return errReopen
			}
		case <-timer.C:
			if g.advertised() != inst.at {
				return errReopen
			}
			inst.tick()
			timer.Reset(task.Align(tickEvery))
		}
	}
}

// sleep waits for d. It returns false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
