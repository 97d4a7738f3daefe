package rotation

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// planRecovered makes the plan after a recovery has restored CA data that is older than what the nodes
// have. Publishing the restored root certificates and revocation lists would make revoked certificates
// valid again. The master therefore first adopts the nodes' data, and then rotates as usual. If it
// lacks the CA keys for that, the roots must be replaced outright. This cuts off all services, so the
// administrator decides when to do it.
func planRecovered(in *Input) Plan {
	g := in.State.Grants
	p := Plan{Ask: ListHolders(in.State)}
	hopeless := in.isShared() || (in.Newest != nil && !g.CanAdopt(in.Newest))
	harmless := true
	mayAnswer := func(id cluster.NodeID) bool { return !in.Answers[id].Silent || in.Answers[id].Missed > 0 }
	areAllSilent := len(p.Ask) > 0 && !slices.ContainsFunc(p.Ask, mayAnswer)

	for i := range g.Authorities {
		r := describeRecovered(in, &g.Authorities[i])
		r.NeedsStep = hopeless
		harmless = harmless && len(r.Awaited) == 0
		if areAllSilent && !hopeless {
			r.Repairs = adviseOnSilence(in.State.Node(p.Ask[0]))
		}
		p.Rotations = append(p.Rotations, r)
	}

	p.Failed = !hopeless
	switch {
	case in.Overheard:
	case !in.isShared() && g.CanAdopt(in.Newest):
		removed := slices.DeleteFunc(slices.Clone(g.Config.Authorities), func(name string) bool { return in.Newest.Authority(name) != nil })
		p.Change = &Change{Step: state.AuthoritiesAdopt, Authorities: g.Config.Authorities, Fresh: removed, Shared: true}
	case harmless:
		p.Change = &Change{Step: state.AuthoritiesReplace, Authorities: g.Config.Authorities, Fresh: g.Config.Authorities, Shared: true}
	}
	return p
}

// describeRecovered returns the rotation status of CA a after a recovery from older data. It lists the
// services that replacing the root certificates would cut off.
func describeRecovered(in *Input, a *state.GrantAuthority) grants.Rotation {
	record, _ := in.FindRotation(a)
	r := grants.Rotation{
		Authority: a.Name,
		Phase:     grants.PhaseTrust,
		Since:     record.Since,
		Exposed:   true,
		Recovered: true,
		Awaited:   []grants.Awaited{},
		Command:   commandNow,
	}

	for _, s := range listServices(in.State, a.Name) {
		switch report := in.Answers[s.node.UUID].Report; {
		case report == nil:
			s.Reason = "the node has not answered"
		case isUnused(report, s.Grant, in.plausibleNow()):
			continue
		default:
			s.Reason = "it keeps its files from before the recovery"
		}
		r.Awaited = append(r.Awaited, s.Awaited)
	}
	return r
}

// isUnused reports whether a node's report shows that it has no valid certificate for grant. A report
// that merely omits this grant is not sufficient.
func isUnused(r *rpc.GrantsReport, grant string, now time.Time) bool {
	if r.List.IsZero() && len(r.Grants) == 0 {
		return true
	}
	return slices.ContainsFunc(r.Grants, func(g rpc.GrantReport) bool {
		return g.Name == grant && (g.Missing || (!g.Ends.IsZero() && !now.Before(g.Ends)))
	})
}
