package statetest

import "rolekey/masterd/state"

// Isolate gives node i master_capable=no and these tags as root does, and records the node's
// report, so that it can be in a scope. It raises the feature level if that is necessary.
func (l *Lab) Isolate(i int, tags ...string) {
	l.TB.Helper()
	if l.S.FeatureLevel < state.LevelScopes {
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	}
	flags := &state.FlagPatch{MasterCandidate: new(false), MasterCapable: new(false)}
	l.Do(state.KindNodeChange, state.NodeChange{Node: ID(i), Flags: flags, AddTags: tags, Isolate: true})
	l.ReportIsolation(i)
}

// ReportIsolation records the answer of node i if its isolation waits for one.
func (l *Lab) ReportIsolation(i int) {
	l.TB.Helper()
	if n := l.S.Node(ID(i)); n.Isolation.IsPending() {
		l.Do(state.KindNodeIsolation, state.NodeIsolation{Node: n.UUID, Serial: n.Serial})
	}
}
