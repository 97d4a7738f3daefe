package masterd

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/leader"
	"rolekey/masterd/stall"
)

// leadership holds the leader.Leader, which does the master's work, while this node is raft's leader.
type leadership struct {
	mu sync.Mutex
	l  *leader.Leader

	// The fields below are used only by the watchLeadership goroutine.
	handedOn time.Time // when handOn last ran, after a failure of the leader's work
	refusals int       // retries after the voters refused this node's clock; see maxRefusals
}

func (o *leadership) enter(l *leader.Leader) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.l = l
}

func (o *leadership) leave() { o.enter(nil) }

// holder returns the running Leader if this node is the master and ready for requests, and nil
// otherwise.
func (o *leadership) holder() *leader.Leader {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.l == nil || !o.l.Ready() {
		return nil
	}
	return o.l
}

// watchLeadership does the leader's work whenever raft says that this node leads.
func (m *candidate) watchLeadership(ctx context.Context) error {
	leads := m.node.Leadership()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case is := <-leads:
			if is {
				m.leadOnce(ctx, leads)
			}
		}
	}
}

// leadOnce does the leader's work until raft says that this node has lost leadership. If the work
// fails, leadOnce hands leadership to another voter. It starts the work again if no voter takes over,
// or if this node has been elected again in the meantime.
func (m *candidate) leadOnce(ctx context.Context, leads <-chan bool) {
	term, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	number := m.node.Term()
	done := m.lead(term)
	defer m.leadership.leave()
	m.log.Info("leading", zap.Uint64("term", number))

	for {
		select {
		case is := <-leads:
			if is {
				continue
			}
			cancel(errors.New("leadership is over"))
			<-done
			return
		case err := <-done:
			m.log.Warn("this node no longer leads", zap.Error(err))
			m.leadership.leave()
			if ctx.Err() != nil || !m.node.Leads() {
				return
			}

			if now := m.node.Term(); now == number {
				m.handOn(ctx, err)
			} else {
				number = now
			}
			done = m.lead(term)
		}
	}
}

// lead starts the master's work in a goroutine, which stops when the given context is done. The caller
// must wait for the goroutine's result on the returned channel.
func (m *candidate) lead(term context.Context) <-chan error {
	l := leader.New(leader.Config{
		Raft:    m.node,
		Self:    m.self.UUID,
		Keeper:  m.keeper,
		Nodes:   calls{m},
		Own:     ownCert{m},
		Evicted: m.d.noded.Evicts,
		Now:     m.d.cfg.Now,
		Audit:   m.d.audit,
		Log:     m.log.Named("leader"),
	})
	m.leadership.enter(l)

	done := make(chan error, 1)
	go func() { done <- task.CatchPanic(func() error { return l.Run(term) }) }()
	return done
}

const (
	handOnLimit = 3 * time.Second        // timeout for handing over leadership; twice Timing.Commit is added
	handOnPause = 200 * time.Millisecond // delay before this node retries the leader's work
	handOnEvery = time.Second            // minimum time between handovers, as the work may fail on every voter
)

// While the voters refuse to sign because of clock differences, the leader reads their clocks every
// clocksPause. After clocksTimeout it retries its work, whatever the clocks show.
const (
	clocksPause   = time.Second
	clocksTimeout = 10 * time.Second
)

// handOn transfers leadership to another voter after the leader's work has failed with the given error.
// If the voters disagree with this node's clock, handOn chooses a voter whose clock a majority accepts.
// If there is no such voter, this node stays raft's leader, because an election would not help. handOn
// sleeps for handOnPause before it returns.
func (m *candidate) handOn(ctx context.Context, cause error) {
	_ = task.Pause(ctx, time.Until(m.leadership.handedOn.Add(handOnEvery)), nil)
	m.leadership.handedOn = time.Now()

	s := m.readClocks(ctx, m.self.UUID)
	giving, cancel := context.WithTimeout(ctx, handOnLimit+2*m.node.Timing().Commit)
	defer cancel()

	var err error
	switch {
	case s.IsBlocked(m.self.UUID):
		m.log.Warn("no voter can work as master", zap.String("clocks", s.Describe()))
		m.awaitClocks(ctx)
		m.leadership.refusals = 0
	case s.IsRefused(m.self.UUID):
		to, _ := s.FindSuccessor()
		if n := m.node.State().Node(to); n != nil {
			id := consensus.ServerID(to, n.Incarnation)
			err = consensus.ErrNotStored
			if m.node.Storing(giving, []raft.ServerID{id})[id] {
				err = m.node.Transfer(giving, id)
			}
		}
	case stall.IsClockRefusal(cause) && m.leadership.refusals < maxRefusals:
		m.leadership.refusals++
	default:
		m.leadership.refusals = 0
		err = m.node.Resign(giving)
	}
	if err != nil {
		m.log.Info("nobody takes leadership over", zap.Error(err))
	}

	_ = task.Pause(ctx, handOnPause, nil)
}

// maxRefusals limits a leader's retries after an unexplained refusal: the voters refuse to sign because
// of the leader's clock, yet a comparison of the clocks shows no problem. That happens if a clock has
// just been set, or if a voter's noded is down. After these retries the leader resigns, so that another
// voter can try.
const maxRefusals = 10

// awaitClocks waits, for at most clocksTimeout, until the voters' clocks agree well enough for some
// voter to work as master, or until this node loses leadership.
func (m *candidate) awaitClocks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, clocksTimeout)
	defer cancel()
	_ = task.Until(ctx, clocksPause, func() (bool, error) {
		return !m.node.Leads() || !m.readClocks(ctx, m.self.UUID).IsBlocked(m.self.UUID), nil
	})
}

// Ready implements keyserver.Master. It returns nil if this node is the master. Otherwise the error
// gives the name of raft's leader, if another node leads.
func (m *candidate) Ready() error {
	if m.leadership.holder() != nil {
		return nil
	}

	if id, _, err := consensus.ParseServerID(m.node.Leader()); err == nil && id != m.self.UUID {
		name := id.String()
		if n := m.self.NameOf(id); n != "" {
			name = string(n)
		}
		e := cluster.Errorf(cluster.CodeNotMaster, "this node is not the master; the master is %s", name).WithHint("run the command on %s", name)
		e.Node = name
		return m.explainVacancy(e)
	}

	if m.isMasterExpected() {
		return m.explainVacancy(cluster.Errorf(cluster.CodeUnavailable, "a master is being elected").WithHint("try again in a moment"))
	}
	return m.explainVacancy(cluster.Errorf(cluster.CodeNoQuorum, "there is no master at present: a majority of the voters must be up to elect one").
		WithHint("try again in a few seconds; gnt-cluster getmaster tells who was master last"))
}

// findLeader returns the running Leader if this node is the master and its state is up to date.
// Otherwise it returns an error that says why not.
func (d *Daemon) findLeader() (*leader.Leader, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}
	if _, err := m.known(); err != nil {
		return nil, err
	}

	if l := m.leadership.holder(); l != nil {
		return l, nil
	}
	if err := m.Ready(); err != nil {
		return nil, err
	}
	return nil, errJustElected
}

var errJustElected error = cluster.Errorf(cluster.CodeUnavailable, "this node has just become the master").WithHint("try again")
