package access

import (
	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
)

// addIgnoredDemotions lists the candidates that an ignored configuration of Ganeti has demoted. The
// master cannot read that configuration, so it relies on the stored report.
func (in Input) addIgnoredDemotions(out entries) {
	if in.State.Ganeti == nil {
		return
	}
	credential := remaining.Certificate
	if in.State.Ganeti.Mode == cluster.GanetiFull {
		credential = remaining.SSHKey
	}
	for _, f := range in.State.Ganeti.Report.Findings {
		n := in.State.NodeByName(f.Node)
		keepsRole := f.Code == string(wire.GanetiDemotionIgnored) && n != nil && n.Flags.MasterCandidate
		if !keepsRole {
			continue
		}
		out.add(exposure{
			entryKey: entryKey{
				holder: remaining.Holder{Kind: remaining.Node, Name: string(n.Name)},
				reason: remaining.DemotionIgnored,
				class:  credential,
			},
			severity:   remaining.Open,
			credential: credential,
			revocation: revocation{number: in.State.Ganeti.Serial},
			detail:     "it is a master candidate here, but not in Ganeti's older configuration",
			remedies:   []finding.Remedy{finding.GiveAdvice(f.Remedy)},
		})
	}
}
