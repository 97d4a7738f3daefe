package accessops

import (
	"slices"

	"rolekey/internal/finding"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/state"
)

// WarnOfMapFormat warns about offline nodes if the given command is the first to require map format 4.
// An offline node may run a release that is too old for that format. The master ignores offline nodes
// when it raises the feature level, and the state does not record their releases.
func WarnOfMapFormat(r *engine.Run, command func() (kind string, body any)) {
	s := r.State()
	if s.FeatureLevel < state.LevelScopes || s.HeadMap().NeedsFormat4() {
		return
	}

	offline := listOfflineNodes(s)
	if len(offline) == 0 {
		return
	}

	if kind, body := command(); kind == state.KindNodeChange || !r.SimulateCommand(kind, body).HeadMap().NeedsFormat4() {
		return
	}

	r.ReportWarning("map-format", finding.About(finding.KindNode, offline...),
		"this change needs map format 4, and the release of an offline node is not known",
		finding.GiveAdvice("upgrade rolekey there, or they may miss this and all later removals").WithCondition("before they return"))
}

func listOfflineNodes(s *state.State) (names []string) {
	for _, n := range s.Nodes {
		if n.Flags.Offline {
			names = append(names, string(n.Name))
		}
	}
	slices.Sort(names)
	return names
}
