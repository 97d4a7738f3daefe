package rotation

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// planRecovered makes the plan for a cluster that was recovered from old data, so that the nodes have
// newer CA data than the master. Publishing the master's root certificates and revocation lists would
// make revoked certificates valid again. The master therefore first adopts the nodes' data, and then
// rotates the CAs as usual.
//
// If the master lacks the CA keys for the nodes' data, the root certificates must be replaced outright.
// That breaks the connections of all services, so the administrator chooses the time. The master does it
// by itself only if no node's service uses a CA, and no CA is set to manual rotation, which stands for
// clients outside the cluster.
func planRecovered(in *Input) Plan {
	g := in.State.Grants
	p := Plan{Ask: ListHolders(in.State)}
	canAdopt := g.CanAdopt(in.Newest)
	areAllUnused := !slices.ContainsFunc(g.Authorities, func(a state.GrantAuthority) bool { return len(describeRecovered(in, &a).Awaited) > 0 })
	isProtected := slices.ContainsFunc(g.Authorities, func(a state.GrantAuthority) bool {
		return a.IsAfterRecovery || g.Config.Renew[a.Name] == grants.RenewManual
	})
	hopeless := !canAdopt && (in.Newest != nil || (areAllUnused && isProtected))
	mayAnswer := func(id cluster.NodeID) bool { return !in.Answers[id].Silent || in.Answers[id].Missed > 0 }
	areAllSilent := len(p.Ask) > 0 && !slices.ContainsFunc(p.Ask, mayAnswer)

	for i := range g.Authorities {
		r := describeRecovered(in, &g.Authorities[i])
		r.NeedsStep = hopeless
		if areAllSilent && !hopeless {
			r.Repairs = adviseOnSilence(in.State.Node(p.Ask[0]))
		}
		p.Rotations = append(p.Rotations, r)
	}

	p.Failed = !hopeless
	switch {
	case in.Overheard:
	case canAdopt:
		removed := slices.DeleteFunc(slices.Clone(g.Config.Authorities), func(name string) bool { return in.Newest.Authority(name) != nil })
		p.Change = &Change{Step: state.AuthoritiesAdopt, Authorities: g.Config.Authorities, Fresh: removed, Shared: true}
	case areAllUnused && !isProtected:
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

// isUnused reports whether r shows that a node lacks a valid certificate for the named grant. The
// report must list the certificate as missing or expired, or show that the node has no grants at all. A
// report that merely omits this grant is not sufficient.
func isUnused(r *rpc.GrantsReport, grant string, now time.Time) bool {
	if r.List.IsZero() && len(r.Grants) == 0 {
		return true
	}
	return slices.ContainsFunc(r.Grants, func(g rpc.GrantReport) bool {
		return g.Name == grant && (g.Missing || (!g.Ends.IsZero() && !now.Before(g.Ends)))
	})
}
