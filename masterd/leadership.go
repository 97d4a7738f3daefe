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
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/leader"
)

// office holds the leader while this node leads.
type office struct {
	mu sync.Mutex
	l  *leader.Leader

	// Only watchLeadership uses these.
	handedOn time.Time // when the work failed last
	refusals int       // see maxRefusals
}

func (o *office) enter(l *leader.Leader) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.l = l
}

func (o *office) leave() { o.enter(nil) }

// holder returns the leader if this node is master, or nil.
func (o *office) holder() *leader.Leader {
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

// leadOnce does the leader's work until raft says that this node does not lead any more.
// If the work fails, it hands leadership to another voter. If there is none, or this node was
// elected again meanwhile, it starts the work again.
func (m *candidate) leadOnce(ctx context.Context, leads <-chan bool) {
	term, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	number := m.node.Term()
	done := m.lead(term)
	defer m.office.leave()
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
			m.office.leave()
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

// lead starts the leader's work. The caller must wait for its end, which the channel tells.
func (m *candidate) lead(term context.Context) <-chan error {
	l := leader.New(leader.Config{
		Raft:    m.node,
		Self:    m.self.UUID,
		Keeper:  m.keeper,
		Nodes:   calls{m},
		Access:  calls{m},
		Own:     ownCert{m},
		Evicted: m.d.noded.Evicts,
		Now:     m.d.cfg.Now,
		Audit:   m.d.audit,
		Log:     m.log.Named("leader"),
	})
	m.office.enter(l)
	done := make(chan error, 1)
	go func() { done <- task.CatchPanic(func() error { return l.Run(term) }) }()
	return done
}

const (
	handOnLimit = 3 * time.Second        // for another voter to take over
	handOnPause = 200 * time.Millisecond // before this node tries again
	handOnEvery = time.Second            // at most, because the work may fail on every voter
)

// While the voters refuse its clock, a leader reads their clocks every clocksPause. After
// clocksPatience it tries its work again whatever they show.
const (
	clocksPause    = time.Second
	clocksPatience = 10 * time.Second
)

// handOn hands leadership to another voter after the leader's work failed. If the clocks are the cause,
// it chooses one for which a majority would sign. While there is none, this node stays raft's leader,
// because elections would not help. It ends with a pause.
func (m *candidate) handOn(ctx context.Context, cause error) {
	_ = task.Pause(ctx, time.Until(m.office.handedOn.Add(handOnEvery)))
	m.office.handedOn = time.Now()

	s := m.readClocks(ctx, m.self.UUID)
	giving, cancel := context.WithTimeout(ctx, handOnLimit+2*m.node.Timing().Commit)
	defer cancel()

	var err error
	switch {
	case s.IsBlocked(m.self.UUID):
		m.log.Warn("no voter can work as master", zap.String("clocks", s.Describe()))
		m.awaitClocks(ctx)
		m.office.refusals = 0
	case s.IsRefused(m.self.UUID):
		to, _ := s.FindSuccessor()
		if n := m.node.State().Node(to); n != nil {
			id := consensus.ServerID(to, n.Incarnation)
			err = consensus.ErrNotStored
			if m.node.Storing(giving, []raft.ServerID{id})[id] {
				err = m.node.Transfer(giving, id)
			}
		}
	case voterclocks.IsRefusal(cause) && m.office.refusals < maxRefusals:
		m.office.refusals++
	default:
		m.office.refusals = 0
		err = m.node.Resign(giving)
	}
	if err != nil {
		m.log.Info("nobody takes leadership over", zap.Error(err))
	}

	_ = task.Pause(ctx, handOnPause)
}

// maxRefusals is how often a leader tries again if voters refuse its clock, and the readings do not
// show why: a clock has just been set, or a voter's noded is down. Then another voter may try.
const maxRefusals = 10

// awaitClocks waits until some voter could work as master, or this node does not lead.
func (m *candidate) awaitClocks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, clocksPatience)
	defer cancel()
	_ = task.Until(ctx, clocksPause, func() (bool, error) {
		return !m.node.Leads() || !m.readClocks(ctx, m.self.UUID).IsBlocked(m.self.UUID), nil
	})
}

// Ready implements keyserver.Master. If this node is not the master, the error names the
// one that raft knows.
func (m *candidate) Ready() error {
	if m.office.holder() != nil {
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

// findLeader returns the master's work, or why this node is not the master.
func (d *Daemon) findLeader() (*leader.Leader, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}
	if _, err := m.known(); err != nil {
		return nil, err
	}
	if l := m.office.holder(); l != nil {
		return l, nil
	}
	if err := m.Ready(); err != nil {
		return nil, err
	}
	return nil, errJustElected
}

var errJustElected error = cluster.Errorf(cluster.CodeUnavailable, "this node has just become the master").WithHint("try again")
