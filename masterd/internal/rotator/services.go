package rotator

import (
	"context"
	"maps"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// The status asks no node, and a demotion waits for none. So the master follows what the units of
// all grants have confirmed, also between rotations.

// The time between two questions to a node grows from the last change of its files or its answer.
const (
	shortestInterval = time.Second
	longestInterval  = time.Minute
)

// filesVersion identifies the files that a node gets.
type filesVersion struct{ list, trust cluster.Digest }

func findFilesVersion(s *state.State, id cluster.NodeID) filesVersion {
	roster := s.Roster()
	if roster.Node(id) == nil || roster.Settings() == nil {
		return filesVersion{}
	}
	return filesVersion{roster.Node(id).Grants, roster.Settings().Grants}
}

// observation is the result of the last question to a node.
type observation struct {
	files        filesVersion
	services     []restarts.Observed
	changed, due time.Time
}

// recallServices returns the services of a node. None has confirmed files that have changed since.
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

// ListServices returns the grants with a unit on all nodes. It asks no node.
func (d *Driver) ListServices(s *state.State) (list []restarts.Observed) {
	if s.Grants == nil {
		return nil
	}
	for _, n := range s.SortedNodes() {
		list = append(list, d.findObservation(n.UUID).recallServices(s, n)...)
	}
	return list
}

// listRefuted returns rotation.Input.Refuted. The caller holds d.mu.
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

// NoteServices records a node's answer to a request that included the checks. An empty report stands
// for no answer.
func (d *Driver) NoteServices(id cluster.NodeID, r *rpc.GrantsReport) {
	s := d.c.State()
	old := d.findObservation(id)
	n := s.Node(id)
	if n == nil || s.Grants == nil {
		return
	}

	next := observation{files: findFilesVersion(s, id), services: old.recallServices(s, n), changed: old.changed}
	for at := range next.services {
		o := &next.services[at]
		seen := restarts.Service{Node: n, Item: o.Item, Report: r}
		hasFiles := next.files == filesVersion{r.List, r.Trust} && seen.HasFiles()
		o.Evidence = seen.JudgeEvidence(s.Grants)
		if o.Evidence == grants.EvidenceConfirmed && !hasFiles {
			o.Evidence = grants.EvidenceUnconfirmed
		}

		o.Refuted = seen.IsRefuted(s.Grants, o.Refuted)
		if seen.HasFiles() && !seen.IsLoading() && restarts.FindService(r, o.Item.Unit()).State != rpc.ServiceStarting {
			o.Provable = seen.ListProvable(s.Grants)
		}
	}

	if next.files != old.files || !slices.EqualFunc(next.services, old.services, func(a, b restarts.Observed) bool { return a.Evidence == b.Evidence }) {
		next.changed = time.Now()
	}
	next.due = time.Now().Add(min(time.Since(next.changed)/2, longestInterval))

	d.mu.Lock()
	defer d.mu.Unlock()
	d.observed[id] = next
}

// FollowServices asks the nodes with units until ctx ends. watch is as for Run.
func (d *Driver) FollowServices(ctx context.Context, watch func() <-chan struct{}) error {
	for {
		if err := task.Pause(ctx, shortestInterval); err != nil {
			return err
		}
		changed := watch()
		s := d.c.State()
		due, pause := d.listDueNodes(s)
		task.ForEach(due, askedAtOnce, func(_ int, id cluster.NodeID) {
			ctx, cancel := slack.WithTimeout(ctx, slowAnswerLimit)
			defer cancel()
			report, err := d.c.GrantsSettle(ctx, id, rpc.GrantsSettleRequest{Check: s.GrantsOf(id).HasCheck()})
			if err != nil {
				report = rpc.GrantsReport{}
			}
			d.NoteServices(id, &report)
		})
		if err := wake.Pause(ctx, pause, changed); err != nil {
			return err
		}
	}
}

// listDueNodes returns the nodes to ask, and when to look again. It forgets removed nodes.
func (d *Driver) listDueNodes(s *state.State) (due []cluster.NodeID, pause time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.observed, func(id cluster.NodeID, _ observation) bool { return s.Node(id) == nil })
	pause = longestInterval
	for id := range s.Nodes {
		switch o := d.observed[id]; {
		case !slices.ContainsFunc(s.GrantsOf(id).Items, func(i *grants.Item) bool { return i.Unit() != "" }):
		case o.files == findFilesVersion(s, id) && time.Now().Before(o.due):
			pause = min(pause, time.Until(o.due))
		default:
			due = append(due, id)
			pause = 0
		}
	}
	return due, pause
}
