package leader

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"rolekey/internal/report/audit"
	"rolekey/masterd/history"
	"rolekey/masterd/ops"
	"rolekey/masterd/state"
)

// auditCommand logs a command that only the master logs: one that has failed with err, or any command below
// feature level state.LevelHistory.
func (l *Leader) auditCommand(c ops.Commit, meta state.Meta, err error) {
	caller := audit.Caller{Actor: meta.Actor, Person: meta.Person, Remote: meta.Address, RequestID: meta.RequestID, Reason: meta.Reason}
	events, failure := history.BuildEvents(c, caller)
	if failure != nil {
		l.cfg.Log.Error("a change is missing from the audit log", zap.String("kind", c.Kind), zap.Error(failure))
	}

	for _, e := range events {
		if err != nil {
			e = e.Of(err)
		}
		l.cfg.Audit.Write(e)
	}
}

// auditUses logs the uses of revoked keys that the master has stored, unless every candidate logs them.
func (l *Leader) auditUses(list []state.NewUses) {
	if l.cfg.Raft.State().FeatureLevel >= state.LevelHistory {
		return
	}
	for _, e := range history.DescribeUses(list) {
		l.cfg.Audit.Write(e)
	}
}

// addCaller returns meta with the person, the address and the reason of the request that ctx belongs to.
func addCaller(ctx context.Context, meta state.Meta) state.Meta {
	caller := audit.CallerOf(ctx)
	meta.Person = caller.Person
	meta.Address = caller.Remote
	meta.Reason = caller.Reason
	return meta
}

// auditTerm writes to the audit log that this node became master. The returned function logs that the
// node has stopped being master.
func (l *Leader) auditTerm() (end func()) {
	term := fmt.Sprintf("term %d", l.cfg.Raft.Term())
	l.cfg.Audit.Write(audit.Event{Act: audit.MasterBegan, Op: term})
	return func() { l.cfg.Audit.Write(audit.Event{Act: audit.MasterEnded, Op: term}) }
}
