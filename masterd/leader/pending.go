package leader

import (
	"cmp"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/pending"
	"rolekey/masterd/access"
	"rolekey/masterd/jobs"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// ListPending returns the background work that this master still has to do. It does not contact any
// node. No work is listed for an offline node that does not answer.
func (l *Leader) ListPending() []pending.Work {
	st := l.cfg.Raft.State()
	return slices.Concat(
		pending.ReportIf(len(slices.Collect(st.ActiveJobs())) > 0, pending.Job),
		pending.ReportIf(l.hasUnpublished(), pending.Publication),
		l.listNodeWork(st),
		l.listVoterWork(st),
		l.listKeyWork(st),
		pending.ReportIf(jobs.CertsDue(st, l.now(), l.isUpToDate, false), pending.Certificates),
		l.listLevelWork(st),
		l.listPromotionWork(st),
		l.listAccessWork(),
		l.listRootKeyWork(st),
		l.listRotationWork(),
		pending.ReportIf(l.cfg.Raft.State().Head().Version != st.Head().Version, pending.Publication),
	)
}

func (l *Leader) listNodeWork(st *state.State) (list []pending.Work) {
	at := l.getPublishedMap().At()
	for _, n := range st.SortedNodes() {
		c := l.push.contacts.getContact(n.UUID)
		if n.Flags.Offline && (c.Failures > 0 || c.At.IsZero()) {
			continue
		}

		add := func(due bool, kind pending.Kind, problem string) {
			if due {
				list = append(list, pending.Report(kind, n.Name, problem)...)
			}
		}

		_, lag := c.explainLag(c.Ack.Version)
		lost := !n.Flags.Offline && l.cfg.Nodes.HasLostConnection(n.UUID, l.now().Sub(c.At))
		add(c.isBehind(at) || c.Failures > 0 || !c.Ack.Fresh || lost, pending.Delivery, cmp.Or(c.Err, lag))
		add(n.Isolation.IsPending(), pending.Isolation, "")
		add(c.Ack.HoldsLevel && !n.HoldsLevel(), pending.FeatureLevel, "")
		add(st.Lock.On && n.Flags.MasterCandidate && slices.Contains(st.Lock.Exposed, n.UUID), pending.Lock, "")
		if st.HasRecoveryRecord() {
			_, unheard := st.Recovered.Unheard[n.UUID]
			add(unheard, pending.Recovery, "")
		}
	}

	return list
}

func (l *Leader) listVoterWork(st *state.State) (list []pending.Work) {
	v := l.viewVoters()
	if step := roles.NextVoters(v); step.Kind != roles.VoterNone || step.Blocked != "" {
		list = pending.Report(pending.Voters, "", step.Blocked)
	}

	for _, id := range v.Candidates {
		switch {
		case id == l.cfg.Self:
		case !v.Reachable(id) || !l.cfg.Raft.IsAnswering(l.findServerID(id)):
			list = append(list, pending.Report(pending.Raft, st.NameOf(id), "its masterd has not answered recently")...)
		case !v.CaughtUp(id):
			list = append(list, pending.Report(pending.Raft, st.NameOf(id), "")...)
		}
	}
	return list
}

func (l *Leader) listKeyWork(st *state.State) (list []pending.Work) {
	for _, n := range st.Candidates() {
		switch {
		case l.push.contacts.getContact(n.UUID).Ack.SSHMissing:
			list = append(list, pending.Report(pending.CandidateKeys, n.Name, "it lacks the SSH key that the map lists")...)
		case !l.keyConfirmations.get(n.UUID).matchesNode(n):
			list = append(list, pending.Report(pending.CandidateKeys, n.Name, "")...)
		}
	}
	return append(list, pending.ReportIf(l.needsSSHRotation(st), pending.CandidateKeys)...)
}

func (l *Leader) listLevelWork(st *state.State) []pending.Work {
	if report := l.FindParked(); report != nil {
		return pending.Report(pending.FeatureLevel, "", report.Parked)
	}
	if st.FeatureLevel >= cluster.FeatureLevel || len(st.LevelHolders()) > 0 {
		return nil
	}
	return pending.Report(pending.FeatureLevel, "", "it rises when all nodes run this release")
}

// listPromotionWork returns the promotions that a sync with Ganeti has confirmed after a recovery.
func (l *Leader) listPromotionWork(st *state.State) (list []pending.Work) {
	if st.Ganeti == nil || st.Ganeti.Recovered {
		return nil
	}
	for _, n := range l.listPromotable(st) {
		list = append(list, pending.Report(pending.Recovery, n.Name, "")...)
	}
	return list
}

// listAccessWork returns pending work for each reachable node that has sent no access report since the
// last revocation, or whose report was incomplete and has not been retried yet. Remaining access found
// in a report is not pending work, since only an administrator can remove it.
func (l *Leader) listAccessWork() (list []pending.Work) {
	in := l.observeAccess()
	open := access.ListQuestions(in)
	for _, n := range in.State.SortedNodes() {
		q := open[n.UUID]
		a := l.access.getAnswers(n)
		awaitsRetry := q.IsRetry && (a.pause <= minAccessPause || a.busy > 0)
		if heard := in.Nodes[n.UUID]; (q.Fresh || awaitsRetry) && heard.Answers {
			list = append(list, pending.Report(pending.Access, n.Name, heard.ReportError)...)
		}
	}
	return list
}

func (l *Leader) listRotationWork() (list []pending.Work) {
	for _, r := range l.Rotations() {
		if !r.NeedsStep {
			list = append(list, pending.Report(pending.Rotation, "", r.String())...)
		}
	}
	return list
}
