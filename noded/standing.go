package noded

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/pending"
	"rolekey/internal/wake"
	"rolekey/noded/identity"
	"rolekey/noded/sshfiles"
)

// standing is what this node knows of itself and its cluster.
type standing struct {
	id     identity.Identity
	keeper *candmap.Keeper
	store  candmap.Store // the keeper's

	news   wake.Bell     // view, beacon or freshness changed
	serial atomic.Uint64 // of the news
	began  time.Time
	heard  atomic.Bool // the map has been fresh since then

	announced     atomic.Pointer[candmap.View]      // the last view for which news has rung
	entryProgress pending.Progress[<-chan struct{}] // of followSelf, by news
}

// view returns the view in force.
func (s *standing) view() *candmap.View { return s.keeper.View() }

// self returns this node in the roster in force, or nil.
func (s *standing) self() *candmap.RosterNode { return s.id.Entry(s.keeper.View()) }

// name returns what the cluster calls this node.
func (s *standing) name() cluster.Name { return s.id.NameIn(s.keeper.View()) }

// candidate reports whether the map names this node a master candidate.
func (s *standing) candidate(v *candmap.View) bool { return s.id.Candidate(v) }

// trust is what the expiry of authorized keys depends on.
func (s *standing) trust() sshfiles.Trust {
	return sshfiles.Trust{Fresh: s.keeper.Fresh(), Last: s.keeper.Lease().Last()}
}

// trusts reports whether the map still decides about logins.
func (s *standing) trusts(v *candmap.View) bool {
	return v.Map.Policy == cluster.PolicyBestEffort || s.keeper.Fresh()
}

// followSelf keeps the identity on disk in step with what the roster calls this
// node and where it has it, so that both are right when the roster is lost, and
// warns when the cluster looks for the node where it does not listen.
func (m *member) followSelf(ctx context.Context) error {
	id, told := m.id, ""
	for {
		news := m.news.Wait()
		var err error
		if next := id; next.Follow(m.keeper.View()) {
			if err = next.Write(m.cfg.Paths.NodeDir()); err != nil {
				m.log.Warn("identity is not written; it only matters if the roster is lost", zap.Error(err))
			} else {
				id = next
				m.log.Info("this node is called otherwise, or is somewhere else",
					zap.String("name", string(id.Name)), zap.Stringers("addresses", id.Addresses))
			}
		}
		if err := m.feed.Hints().Prune(m.keeper.View().Roster); err != nil {
			m.log.Warn("hints that are of no use any more stay", zap.Error(err))
		}
		if text := m.unheard(); text != told {
			if told = text; text != "" {
				m.log.Warn(text)
			}
		}
		m.entryProgress.Finish(news, err)
		select {
		case <-news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// unheard says, for people, that this node listens at none of the addresses
// which the roster has for it; "" if all is well.
func (m *member) unheard() string {
	n := m.self()
	if n == nil || len(m.cfg.Addresses) == 0 {
		return ""
	}
	for _, a := range n.Addresses {
		if slices.Contains(m.cfg.Addresses, a) {
			return ""
		}
	}
	return fmt.Sprintf("this node listens at %v alone, and the cluster looks for it at %v: correct addresses in noded.toml and restart noded; or, if this machine has moved and is no copy of the node, run gnt-node modify --address on the master",
		m.cfg.Addresses, n.Addresses)
}
