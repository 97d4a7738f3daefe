package noded

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/services"
	"rolekey/noded/units"
	"rolekey/rpc"
)

// Files in the node directory that track grants, which supply services with certificates and secrets.
const (
	grantsFile = "grants.json" // records the grants for which the services' files were written
	unitsFile  = "units.json"  // records the systemd units that need a reload
)

// grantsTime is how long a join waits for the new node's services to receive the files of their grants.
const grantsTime = 15 * time.Second

// grantsWaitLimit is the longest that awaitGrants waits for grants to be applied before it reports their
// state to the master.
const grantsWaitLimit = 50 * time.Second

func (m *machine) grantFiles() (*services.Store, error) {
	return services.OpenStore(services.StoreConfig{Dir: m.cfg.Paths.GrantsDir(), Step: m.step})
}

// prepareGrants creates the components that write the files granted to this node's services and reload
// their units. Disk errors are only logged, because the node must start regardless. The
// services.Follower retries later and reports the problem.
func (m *member) prepareGrants() {
	files, err := m.grantFiles()
	if err != nil {
		m.log.Warn("the files of services are not in order", zap.Error(err))
	}

	m.reloads, err = units.Open(units.Config{
		File:      m.file(unitsFile),
		Reload:    m.cfg.ReloadUnit,
		Log:       m.log,
		Now:       m.cfg.now,
		Manager:   m.cfg.Units,
		AskPermit: m.askRestartPermit,
		Place:     m.findPlace,
		Locate:    files.LocateCurrent,
	})
	if err != nil {
		m.log.Warn("the units to reload are not noted", zap.Error(err))
	}

	m.grants = services.New(services.Config{
		Self:    services.Self{Node: m.id.Node, Incarnation: m.id.Incarnation},
		Files:   files,
		Units:   m.reloads,
		Master:  grantMaster{m},
		Note:    m.file(grantsFile),
		Want:    m.wantGrants,
		News:    &m.news,
		Now:     m.cfg.now,
		Log:     m.log,
		Audit:   m.audit,
		Tracker: m.reloads,
	})
}

// wantGrants returns the grants that the current map and roster assign to this node's services. The
// list is empty if the node has been removed or re-added since this machine joined.
func (m *member) wantGrants() services.Want {
	v := m.keeper.View()
	if !v.Complete() {
		return services.Want{}
	}

	w := services.Want{Known: true, Master: v.Map.Master}
	if s := v.Roster.Settings(); s != nil {
		w.Trust = s.Grants
	}
	if n := m.id.Entry(v); n != nil && n.Incarnation == m.id.Incarnation {
		w.List = n.Grants
	}
	if id, err := m.certs.Caller.Identify(); err == nil {
		w.Caller = id.Digest
	}

	return w
}

// askRestartPermit asks the master whether this node may restart a unit.
func (m *member) askRestartPermit(ctx context.Context, r rpc.RestartTurnRequest) (reply rpc.RestartTurnReply, err error) {
	master := m.wantGrants().Master
	if master.IsZero() {
		return reply, cluster.Errorf(cluster.CodeNotMaster, "no master is known")
	}
	err = m.client.Call(ctx, masterdOf(master), rpc.MethodRestartTurn, "", r, &reply)
	return reply, err
}

// findPlace returns this node's relative position in the roster, from 0 (first) to 1 (last). It returns
// 1 if the roster is incomplete.
func (m *member) findPlace() float64 {
	v := m.keeper.View()
	if !v.Complete() {
		return 1
	}
	nodes := v.Roster.Nodes()
	n := slices.IndexFunc(nodes, func(n candmap.RosterNode) bool { return n.UUID == m.id.Node })
	return float64(max(n, 0)) / float64(max(len(nodes)-1, 1))
}

// grantMaster implements services.Master by calling masterd on the master node.
type grantMaster struct{ m *member }

// Grants implements services.Master.
func (g grantMaster) Grants(ctx context.Context, master cluster.NodeID, r rpc.GrantsRequest) (reply rpc.GrantsReply, err error) {
	err = g.m.client.Call(ctx, masterdOf(master), rpc.MethodGrants, "", r, &reply)
	return reply, err
}

// Certificates implements services.Master.
func (g grantMaster) Certificates(ctx context.Context, master cluster.NodeID, r rpc.GrantCertsRequest) (reply rpc.GrantCertsReply, err error) {
	err = g.m.client.Call(ctx, masterdOf(master), rpc.MethodGrantCerts, "", r, &reply)
	return reply, err
}

// awaitGrants waits up to grantsTime for a new node's services to receive their files. It returns
// messages that say what is still missing, and why.
func (r *running) awaitGrants(ctx context.Context) (lacks []string) {
	ctx, cancel := context.WithTimeout(ctx, grantsTime)
	defer cancel()
	return r.grants.Await(ctx)
}

// awaitGrants handles the master's query whether this node's services have the files that the map
// grants them. It first waits for pending updates, for the requested time but at most grantsWaitLimit.
func (m *member) awaitGrants(ctx context.Context, q *rpc.Request) (any, error) {
	var req rpc.GrantsSettleRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	if req.WaitMS < 0 {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "wait_ms is negative")
	}

	wait := grantsWaitLimit
	if ms := grantsWaitLimit.Milliseconds(); req.WaitMS < ms {
		wait = time.Duration(req.WaitMS) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	report := m.grants.AwaitFiles(ctx, req)
	if req.SendTrust {
		report.Authorities = m.grants.FindTrust(req.Trust)
	}
	return report, nil
}

// dropGrants removes all files granted to services. It is called when this machine leaves its cluster.
func (m *machine) dropGrants() error {
	files, err := m.grantFiles()
	return errors.Join(err, files.RemoveAll())
}
