package rotator

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// The master polls the nodes for the state of all grants' files and units, even when no rotation is in
// progress. It needs this cached information because the cluster status does not query nodes, and a
// demotion does not wait for them.

// Bounds of the interval at which a node is polled. The interval grows with the time since the node's
// files or its answer last changed. A node without units or faults is polled at longestInterval.
const (
	shortestInterval = time.Second
	longestInterval  = 30 * time.Second
)

// filesVersion identifies a version of a node's grant files by the digests of its grant list and of the
// CA data.
type filesVersion struct{ list, trust cluster.Digest }

func findFilesVersion(s *state.State, id cluster.NodeID) filesVersion {
	roster := s.Roster()
	if roster.Node(id) == nil || roster.Settings() == nil {
		return filesVersion{}
	}
	return filesVersion{roster.Node(id).Grants, roster.Settings().Grants}
}

// observation is the result of the last query about a node's services.
type observation struct {
	files        filesVersion // version of the files that the node should have had
	reported     filesVersion // version of the files that the node reported having
	faults       []seenFault
	services     []restarts.Observed
	changed, due time.Time
}

// recallServices returns the last known status of each service on node n. If n's files have changed
// since the observation, confirmed services are returned as unconfirmed.
func (o observation) recallServices(s *state.State, n *state.Node) (list []restarts.Observed) {
	for _, i := range s.GrantsOf(n.UUID).Items {
		if i.Unit() == "" {
			continue
		}

		service := restarts.Observed{Node: n.Name, Item: i, Evidence: grants.EvidenceUnconfirmed, Provable: restarts.ExpectProvable(i)}
		if at := slices.IndexFunc(o.services, func(old restarts.Observed) bool { return old.AppliesTo(i) }); at >= 0 {
			service = o.services[at]
			service.Node, service.Item = n.Name, i
		}

		if service.Evidence == grants.EvidenceConfirmed && o.files != findFilesVersion(s, n.UUID) {
			service.Evidence = grants.EvidenceUnconfirmed
		}
		list = append(list, service)
	}
	return list
}

func (d *Driver) findObservation(id cluster.NodeID) observation {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.observed[id]
}

// ListServices returns the last known status of every grant that has a systemd unit, on all nodes. It
// does not contact any node.
func (d *Driver) ListServices(s *state.State) (list []restarts.Observed) {
	if s.Grants == nil {
		return nil
	}
	for _, n := range s.SortedNodes() {
		list = append(list, d.findObservation(n.UUID).recallServices(s, n)...)
	}
	return list
}

// listRefuted returns, for each node, the grants whose last TLS handshake showed outdated files (see
// rotation.Input.Refuted). The caller must hold d.mu.
func (d *Driver) listRefuted() map[cluster.NodeID][]string {
	refuted := map[cluster.NodeID][]string{}
	for id := range d.answers {
		for _, o := range d.observed[id].services {
			if o.Refuted {
				refuted[id] = append(refuted[id], o.Item.Name)
			}
		}
	}
	return refuted
}

// ListRefutedOn returns the grants on node id whose last TLS handshake showed outdated files. A grant
// without a unit is included only once the status shows that fault, because such a program may reread
// its files at intervals.
func (d *Driver) ListRefutedOn(id cluster.NodeID) (names []string) {
	o := d.findObservation(id)
	for _, service := range o.services {
		if service.Refuted {
			names = append(names, service.Item.Name)
		}
	}

	for _, f := range o.faults {
		if f.isShown && f.Kind == restarts.FaultCheck {
			names = append(names, f.Name)
		}
	}
	return names
}

// NoteServices records node id's report on its services. The report must be the answer to a request
// that included the grants' TLS checks.
func (d *Driver) NoteServices(id cluster.NodeID, r *rpc.GrantsReport) {
	s := d.c.State()
	old := d.findObservation(id)
	n := s.Node(id)
	if n == nil || s.Grants == nil {
		return
	}

	if !hasCurrentFiles(s, n, r) {
		d.WithdrawConfirmation(id)
	}

	next := old.judgeServices(s, n, r)
	next.reported = filesVersion{r.List, r.Trust}

	// A fault that may be transient is shown only after a grace period. If the node has made progress,
	// restart that period for the faults that are still hidden. During a series of changes, even a
	// healthy node may be behind in every answer.
	before := old.faults
	if next.reported != old.reported && r.Problem == "" {
		before = selectShown(before)
	}
	next.faults = followFaults(before, restarts.ListFaults(s, n, r, d.c.Now()))
	d.storeObservation(id, old, next)
	d.OnReport(id, r)
}

// noteSilence records that node id has not answered a query about its services. If the node is
// otherwise reachable, this is recorded as a fault, and the failures from its last answer are kept. A
// completely unreachable node gets no fault, because its health status already shows the problem.
func (d *Driver) noteSilence(id cluster.NodeID, err error) {
	d.WithdrawConfirmation(id)

	s := d.c.State()
	old := d.findObservation(id)
	n := s.Node(id)
	if n == nil || s.Grants == nil {
		return
	}

	next := old.judgeServices(s, n, &rpc.GrantsReport{})
	if d.IsReachable(id, err) {
		for at, o := range old.recallServices(s, n) {
			if o.Evidence == grants.EvidenceFailed {
				next.services[at].Evidence = o.Evidence
			}
		}

		found := []restarts.Fault{{Node: n.Name, Kind: restarts.FaultSilent}}
		for _, f := range selectShown(old.faults) {
			found = lists.AppendNew(found, f.Fault)
		}
		next.faults = followFaults(old.faults, found)
	}
	d.storeObservation(id, old, next)
}

// judgeServices returns a new observation that updates o's services from report r. It leaves the faults
// for the caller to fill in.
func (o observation) judgeServices(s *state.State, n *state.Node, r *rpc.GrantsReport) observation {
	next := observation{files: findFilesVersion(s, n.UUID), services: o.recallServices(s, n), changed: o.changed}
	for at := range next.services {
		service := &next.services[at]
		seen := restarts.Service{Node: n, Item: service.Item, Report: r}
		hasFiles := next.files == filesVersion{r.List, r.Trust} && seen.HasFiles()
		service.Evidence = seen.JudgeEvidence(s.Grants)
		if service.Evidence == grants.EvidenceConfirmed && !hasFiles {
			service.Evidence = grants.EvidenceUnconfirmed
		}

		service.Refuted = seen.IsRefuted(s.Grants, service.Refuted)
		if seen.HasFiles() && !seen.IsLoading() && restarts.FindService(r, service.Item.Unit()).State != rpc.ServiceStarting {
			service.Provable = seen.ListProvable(s.Grants)
		}
	}
	return next
}

// storeObservation replaces the old observation of node id with the new one, and schedules the next
// query to that node.
func (d *Driver) storeObservation(id cluster.NodeID, old, next observation) {
	hasSameEvidence := slices.EqualFunc(next.services, old.services, func(a, b restarts.Observed) bool { return a.Evidence == b.Evidence })
	if next.files != old.files || !hasSameEvidence || !slices.Equal(next.faults, old.faults) {
		next.changed = time.Now()
	}

	interval := longestInterval
	if next.isWatchedClosely() || old.isWatchedClosely() {
		interval = min(time.Since(next.changed)/2, interval)
	}
	for _, f := range next.faults {
		if !f.isShown {
			interval = min(faultGracePeriod-time.Since(f.since), interval)
		}
	}
	next.due = time.Now().Add(interval)

	d.mu.Lock()
	defer d.mu.Unlock()
	d.observed[id] = next
}

// isWatchedClosely reports whether the node has services or faults, and is therefore polled at short
// intervals after a change.
func (o observation) isWatchedClosely() bool { return len(o.services)+len(o.faults) > 0 }

// FollowServices polls the online nodes for the state of their services until ctx is done. watch must
// return a channel that is closed on the next change of the cluster state.
func (d *Driver) FollowServices(ctx context.Context, watch func() <-chan struct{}) error {
	for {
		if err := task.Pause(ctx, shortestInterval, nil); err != nil {
			return err
		}

		changed := watch()
		s := d.c.State()
		due, pause := d.listDueNodes(s)
		task.ForEach(due, askedAtOnce, func(_ int, id cluster.NodeID) {
			ctx, cancel := slack.WithTimeout(ctx, slowAnswerTimeout)
			defer cancel()

			report, err := d.c.AwaitGrants(ctx, id, rpc.GrantsSettleRequest{Check: s.GrantsOf(id).HasCheck()})
			if err != nil {
				d.noteSilence(id, err)
				return
			}
			d.NoteServices(id, &report)
		})

		if err := task.Pause(ctx, pause, changed); err != nil {
			return err
		}
	}
}

// listDueNodes returns the nodes that are due to be polled, and how long to wait before checking again.
// It also discards the observations and confirmations of removed nodes.
func (d *Driver) listDueNodes(s *state.State) (due []cluster.NodeID, pause time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.observed, func(id cluster.NodeID, _ observation) bool { return s.Node(id) == nil })
	maps.DeleteFunc(d.confirmations, func(id cluster.NodeID, _ confirmedState) bool { return s.Node(id) == nil })

	pause = longestInterval
	if s.Grants == nil {
		return nil, pause
	}

	for id, n := range s.Nodes {
		o := d.observed[id]
		hasUnits := slices.ContainsFunc(s.GrantsOf(id).Items, func(i *grants.Item) bool { return i.Unit() != "" })
		followsChange := (hasUnits || o.isWatchedClosely()) && o.files != findFilesVersion(s, id)
		switch {
		case n.Flags.Offline:
		case !followsChange && time.Now().Before(o.due):
			pause = min(pause, time.Until(o.due))
		default:
			due = append(due, id)
			pause = 0
		}
	}
	return due, pause
}
