package rapi

import (
	"net/http"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// getStatus returns the overall assessment of the cluster's health, without contacting any node. Only
// the master can provide it. Other candidates return an error, which also reports if the cluster
// currently cannot make changes.
func (a *api) getStatus(r *http.Request) (any, error) {
	var s *state.State
	err := a.checkLeadership(r)
	if err == nil {
		s, err = a.b.State()
	}
	if report := a.b.FindStall(); err != nil && report != nil {
		return nil, report.Refuse("")
	}
	if err != nil {
		return nil, err
	}

	h := a.b.AssessHealth(s)
	v, public := health.JudgeCluster(h)
	ready := h.AssessReadiness()
	if !seesPeople(r) {
		v = public
		ready = ready.HidePeople()
	}

	out := wire.Status{
		Level:     v.Level,
		Headline:  v.Headline,
		Findings:  v.Findings,
		Readiness: &ready,
		Services:  v.Services,
		Cluster:   s.Cluster.Name,
		Master:    h.Master,
		Nodes:     len(h.Nodes),
		Healthy:   len(h.ListNodes(health.Healthy)),
	}

	for id := range s.Nodes {
		if s.Role(id).Candidate() {
			out.Candidates++
		}
	}

	if h.Leads {
		out.Remaining = new(len(h.Remaining))
		gaps := a.describeSearch(seesPeople(r))
		out.NotChecked = gaps.SelectCode(remaining.CodeNotChecked)
		out.NotSearched = gaps.SelectCode(remaining.CodeNotSearched)
	}
	if v.Verify != nil {
		out.Verified = v.Verify.Time.UTC()
	}
	return out, nil
}
