package masterd

import (
	"reflect"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/pending"
	"rolekey/masterd/jobs"
)

// listPending returns the pending work of this daemon. It calls no other node.
func (d *Daemon) listPending() []pending.Work {
	self := d.noded.Node()
	listed := self != nil && self.Listed()
	m, err := d.running()
	switch {
	case !listed:
		return pending.ReportIf(m != nil, pending.Masterd)
	case err != nil:
		return pending.Report(pending.Masterd, "", err.Error())
	}

	if l := m.leadership.holder(); l != nil {
		return slices.Concat(l.ListPending(), m.listReplicaWork())
	}
	if err := m.Ready(); cluster.CodeOf(err) != cluster.CodeNotMaster {
		return pending.Report(pending.Election, "", "")
	}
	return m.listReplicaWork()
}

func (m *candidate) listReplicaWork() []pending.Work {
	s, err := m.known()
	if err != nil {
		return pending.Report(pending.Raft, "", err.Error())
	}
	done := m.lockFollowed.Load()
	return pending.ReportIf(done == nil || !reflect.DeepEqual(jobs.LockOrder(s), *done), pending.Lock)
}
