package access

import (
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// addIgnoredDemotions adds an entry to the list of remaining access for each node that Ganeti has
// demoted, but that is still a master candidate in Rolekey.
//
// The function finds these nodes in two ways. Normally, "rolekey ganeti sync" copies each node's Ganeti
// role into Rolekey's state, and the two roles can be compared. However, that command ignores a Ganeti
// configuration that is older than one seen before. It then reports each skipped demotion as a finding,
// so the function also reads the findings in State.Ganeti.Report.
func (in Input) addIgnoredDemotions(out entries) {
	if in.State.Ganeti == nil {
		return
	}
	credential := remaining.Certificate
	if in.State.Ganeti.Mode == cluster.GanetiFull {
		credential = remaining.SSHKey
	}
	add := func(n *state.Node, detail string, remedy finding.Remedy) {
		out.add(accessPath{
			entryKey: entryKey{
				holder: remaining.Holder{Kind: remaining.Node, Name: string(n.Name)},
				reason: remaining.DemotionIgnored,
				class:  credential,
			},
			severity:   remaining.Open,
			credential: credential,
			revocation: revocation{number: in.State.Ganeti.Serial},
			detail:     detail,
			remedies:   []finding.Remedy{remedy},
		})
	}

	for _, n := range ListUncopiedDemotions(in.State) {
		remedy := health.AdviseSync()
		if hint := in.DemotionHints[n.UUID]; hint != "" {
			remedy = finding.GiveAdvice(hint)
		}
		add(n, "it is a master candidate here, but not in Ganeti", remedy)
	}
	for _, f := range in.State.Ganeti.Report.Findings {
		if n := in.State.NodeByName(f.Node); f.Code == string(wire.GanetiDemotionIgnored) && n != nil && n.Flags.MasterCandidate {
			add(n, "it is a master candidate here, but not in Ganeti's older configuration", finding.GiveAdvice(f.Remedy))
		}
	}
}

// ListUncopiedDemotions returns the nodes that are master candidates in Rolekey although, according to
// their Ganeti role in s, Ganeti has demoted or removed them.
func ListUncopiedDemotions(s *state.State) (list []*state.Node) {
	for _, n := range s.Nodes {
		if n.Flags.MasterCandidate && n.Ganeti.Role != "" && n.Ganeti.Role != cluster.GanetiCandidate {
			list = append(list, n)
		}
	}
	return list
}
