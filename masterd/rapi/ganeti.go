package rapi

import (
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

const (
	ganetiPath    = "/2/ganeti"
	maxGanetiBody = 1 << 20
)

func (a *api) listGanetiRoutes() []route {
	return []route{
		{"GET", ganetiPath, a.getGaneti, forReaders, anyInput},
		{"PUT", ganetiPath, a.adoptGaneti, ops.GanetiAdopt.Info, withBody(flagDryRun)},
		{"DELETE", ganetiPath, a.releaseGaneti, ops.GanetiRelease.Info, withoutBody(flagDryRun)},
		{"PUT", ganetiPath + "/roles", a.putGanetiRoles, ops.GanetiRolesSet.Info, withBody(flagDryRun)},
		{"PUT", ganetiPath + "/report", a.putGanetiReport, ops.GanetiReportSet.Info, withBody(flagDryRun)},
	}
}

// identifyRootOrSync identifies a caller on the root-only socket. If the request has
// wire.GanetiSyncHeader, the caller is treated as "rolekey ganeti sync", which has fewer rights than
// root.
func (a *api) identifyRootOrSync(r *http.Request) (Caller, error) {
	root, err := identifyLocalCaller(r)
	if err != nil || len(r.Header.Values(wire.GanetiSyncHeader)) == 0 {
		return root, err
	}
	s, err := a.b.State()
	if err != nil {
		return Caller{}, err
	}
	return Caller{Actor: state.GanetiSyncActor, Permission: cluster.PermissionWrite}, s.CheckAdopted()
}

func (c Caller) isGanetiSync() bool { return c.Actor == state.GanetiSyncActor }

// checkSyncCaller checks whether "rolekey ganeti sync" may perform op. It allows the operations marked
// ForGanetiSync, and the reads that a user with write permission may make.
func checkSyncCaller(c Caller, op ops.Info) error {
	if op.ForGanetiSync || (op.ID == "" && c.Permission.Allows(op.Permission)) {
		return nil
	}
	return ops.ErrNotForSync
}

func (a *api) getGaneti(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	out := wire.Ganeti{Nodes: listGanetiNodes(s), Report: describeGanetiReport(state.GanetiReport{})}
	if g := s.Ganeti; g != nil {
		out.Mode = g.Mode
		out.UUID = g.UUID
		out.Serial = g.Serial
		out.Recovered = g.Recovered
		out.Older = g.Older
		out.Report = describeGanetiReport(g.Report)
	}
	return out, nil
}

func listGanetiNodes(s *state.State) []wire.GanetiNode {
	list := []wire.GanetiNode{}
	for _, n := range s.SortedNodes() {
		if n.Ganeti.Role != "" {
			list = append(list, wire.GanetiNode{
				Name:            n.Name,
				Role:            n.Ganeti.Role,
				Held:            n.IsHeldFromSync(),
				AwaitsPromotion: n.AwaitsPromotion(),
				Version:         n.Ganeti.Version,
			})
		}
	}
	return list
}

func describeGanetiReport(r state.GanetiReport) wire.GanetiReport {
	out := wire.GanetiReport{Time: r.Time, Findings: []wire.GanetiFinding{}}
	for _, f := range r.Findings {
		out.Findings = append(out.Findings, wire.GanetiFinding{Code: wire.GanetiCode(f.Code), Warning: f.Warning, Node: f.Node, Text: f.Text, Remedy: f.Remedy})
	}
	return out
}

func (a *api) adoptGaneti(r *http.Request) (any, error) {
	var body wire.GanetiAdoption
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	if body.Mode == "" || body.UUID == "" {
		return nil, badRequest("The parameters 'mode' and 'uuid' are required")
	}
	return nil, a.commitCommand(r, ops.GanetiAdopt.MakeCommand(state.GanetiChange(body)))
}

func (a *api) releaseGaneti(r *http.Request) (any, error) {
	return nil, a.commitCommand(r, ops.GanetiRelease.MakeCommand(state.GanetiChange{}))
}

func (a *api) putGanetiRoles(r *http.Request) (any, error) {
	s, err := a.guardWrite(r, ops.GanetiRolesSet.Info)
	if err != nil {
		return nil, err
	}

	var body wire.GanetiRoles
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	if err := a.commitCommand(r, ops.GanetiRolesSet.MakeCommand(state.GanetiRoles(body))); err != nil {
		return nil, err
	}

	plan := wire.GrantsPlan{Warnings: []string{}}
	if !hasFlag(r, flagDryRun) && ops.TakesGrants(s, body, r.Header.Get(wire.RepeatedHeader) != "") {
		a.followGrants(r, &plan, true)
	}
	return wire.GanetiRolesStored{Job: plan.Job, Warnings: plan.Warnings}, nil
}

func (a *api) putGanetiReport(r *http.Request) (any, error) {
	var body wire.GanetiReport
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}
	c, err := ops.PlanGanetiReport(body)
	if err != nil {
		return nil, err
	}
	return nil, a.commitCommand(r, c)
}
