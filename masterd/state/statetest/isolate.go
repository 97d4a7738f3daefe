package statetest

import "rolekey/masterd/state"

// Isolate prepares node i for being in a scope. It sets master_capable=no and adds tags, as root on the
// master would, and records the node's report that it holds no candidate's data. It raises the feature
// level if necessary.
func (l *Lab) Isolate(i int, tags ...string) {
	l.TB.Helper()
	if l.S.FeatureLevel < state.LevelScopes {
		l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelScopes})
	}
	flags := &state.FlagPatch{MasterCandidate: new(false), MasterCapable: new(false)}
	l.Do(state.KindNodeChange, state.NodeChange{Node: ID(i), Flags: flags, AddTags: tags, Isolate: true})
	l.ReportIsolation(i)
}

// ReportIsolation simulates the report from node i that moves the node's Isolation to the next phase.
// It does nothing if the current phase needs no report.
func (l *Lab) ReportIsolation(i int) {
	l.TB.Helper()
	if n := l.S.Node(ID(i)); n.Isolation.IsPending() {
		l.Do(state.KindNodeIsolation, state.NodeIsolation{Node: n.UUID, Serial: n.Serial})
	}
}
