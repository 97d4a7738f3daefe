package roles_test

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestEachRuleOfModify begins with a regular node, room in the pool, and a RAPI that may not promote.
func TestEachRuleOfModify(t *testing.T) {
	type request = roles.Modify
	type setup []func(*state.State, *state.Node)
	yes, no := new(true), new(false)

	candidate := func(s *state.State, n *state.Node) { n.Flags.MasterCandidate = true; s.Params.CandidatePoolSize = 1 }
	drained := func(_ *state.State, n *state.Node) { n.Flags.Drained = true }
	incapable := func(_ *state.State, n *state.Node) { n.Flags.MasterCapable = false }
	scoped := func(_ *state.State, n *state.Node) { n.WasScoped = true }
	ending := func(_ *state.State, n *state.Node) { n.Isolation = state.IsolationEnding }
	held := func(_ *state.State, n *state.Node) { n.Ganeti.Held = true }
	demoted := func(_ *state.State, n *state.Node) { n.StaysOut = true }
	modifiable := func(s *state.State, _ *state.Node) { s.Params.MasterCapabilityRAPIModifiable = true }
	mayPromote := func(s *state.State, _ *state.Node) { s.Params.RAPIMayPromote = true }
	replaced := func(s *state.State, n *state.Node) { n.WasCandidate = true; s.Params.CandidatePoolSize = 1 }
	adopted := func(s *state.State, _ *state.Node) { s.Ganeti = &state.Ganeti{Mode: cluster.GanetiFull} }

	for name, c := range map[string]struct {
		setup setup
		req   request
		want  string
	}{
		"return":                          {setup{drained}, request{Drained: no}, "candidate"},
		"return without promotion":        {setup{drained}, request{Drained: no, NoPromotion: true}, "regular"},
		"return with a demotion":          {setup{drained}, request{Drained: no, MasterCandidate: no}, "kept out"},
		"return over RAPI":                {setup{drained}, request{Drained: no, RAPI: true}, "regular"},
		"return to a full pool":           {setup{drained, replaced}, request{Drained: no}, "regular"},
		"return after a scope":            {setup{drained, scoped}, request{Drained: no}, "regular"},
		"return with scoped sessions":     {setup{drained, ending}, request{Drained: no}, "regular"},
		"return with a hold":              {setup{drained, held}, request{Drained: no}, "regular"},
		"return after a demotion":         {setup{drained, demoted}, request{Drained: no}, "regular"},
		"promotion with scoped sessions":  {setup{ending}, request{MasterCandidate: yes}, "refused"},
		"promotion by sync, not adopted":  {nil, request{MasterCandidate: yes, GanetiSync: true}, "refused"},
		"RAPI promotes":                   {nil, request{MasterCandidate: yes, RAPI: true}, "refused"},
		"RAPI may promote":                {setup{mayPromote}, request{MasterCandidate: yes, RAPI: true}, "candidate"},
		"RAPI repeats the role":           {setup{candidate}, request{MasterCandidate: yes, RAPI: true}, "candidate"},
		"RAPI replaces a candidate":       {setup{candidate}, request{Drained: yes, AutoPromote: true, RAPI: true}, "refused"},
		"RAPI replaces nobody":            {nil, request{VMCapable: no, AutoPromote: true, RAPI: true}, "regular"},
		"RAPI changes the capability":     {setup{incapable}, request{MasterCapable: yes, RAPI: true}, "refused"},
		"RAPI may change the capability":  {setup{incapable, modifiable}, request{MasterCapable: yes, RAPI: true}, "regular"},
		"RAPI does not revoke a demotion": {setup{demoted}, request{MasterCapable: yes, RAPI: true}, "regular"},
		"root revokes a demotion":         {setup{demoted}, request{MasterCapable: yes}, "let in"},
		"root repeats a demotion":         {setup{demoted}, request{MasterCapable: yes, MasterCandidate: no}, "regular"},
		"capable after a demotion":        {setup{demoted, incapable}, request{MasterCapable: yes}, "candidate"},
		"capable already":                 {nil, request{MasterCapable: yes}, "regular"},
		"demotion":                        {setup{candidate}, request{MasterCandidate: no}, "kept out"},
		"demotion beside Ganeti":          {setup{candidate, adopted}, request{MasterCandidate: no}, "kept out"},
		"demotion by sync":                {setup{candidate, adopted}, request{MasterCandidate: no, GanetiSync: true}, "regular"},
	} {
		l := statetest.New(t)
		l.Add(2)
		n := l.S.Node(statetest.ID(2))
		n.Flags = cluster.Flags{MasterCapable: true}
		l.S.FeatureLevel = cluster.MinFeatureLevel
		l.S.Params.CandidatePoolSize = 10
		l.S.Params.RAPIMayPromote = false
		l.S.Params.MasterCapabilityRAPIModifiable = false
		for _, edit := range c.setup {
			edit(l.S, n)
		}

		c.req.Node = string(n.Name)
		p, err := roles.PlanModify(l.S, c.req)
		if got := classifyPlan(p, err); got != c.want {
			t.Errorf("%s: got %s (error %v), want %s", name, got, err, c.want)
		}
	}
}

func classifyPlan(p roles.Plan, err error) string {
	switch {
	case err != nil:
		return "refused"
	case p.StaysOut != nil && *p.StaysOut:
		return "kept out"
	case p.StaysOut != nil:
		return "let in"
	case p.NewFlags.MasterCandidate:
		return "candidate"
	}
	return "regular"
}
