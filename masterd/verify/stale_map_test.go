package verify

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state/statetest"
)

// TestStaleMapHasACause: a node whose map is stale may have refused the newest one. A push does not
// help then.
func TestStaleMapHasACause(t *testing.T) {
	const n4 = "node4.lab.test"
	for _, c := range []one{
		{
			"refuses since it is stale", func(f *field) {
				f.errs[statetest.ID(4)] = cluster.Errorf(cluster.CodeMapStale, "the candidate map is stale here")
			},
			[]string{"ERROR:ENODEMAP:node:" + n4 + ":its candidate map is stale, because no beacon arrived in time"},
		},
		{
			"refuses since it holds another map of this version", func(f *field) {
				f.errs[statetest.ID(4)] = cluster.Errorf(cluster.CodeMapStale, "the candidate map is stale here")
				f.refuses = &cluster.Error{Code: cluster.CodeMapFork, Message: "two signed documents exist", Node: n4}
			},
			[]string{
				"ERROR:ENODEMAP:node:" + n4 + ":enforces another candidate map HEAD: two signed documents exist",
				"ERROR:ENODEMAP:node:" + n4 + ":has evidence of signed maps that contradict another map of the same version: signing keys were misused, or a voter's disk was copied",
			},
		},
		{
			"refuses since it cannot verify the map", func(f *field) {
				f.errs[statetest.ID(4)] = cluster.Errorf(cluster.CodeMapStale, "the candidate map is stale here")
				f.refuses = &cluster.Error{Code: cluster.CodeTrustExpired, Message: "its voters are unknown", Node: n4}
			},
			[]string{"ERROR:ENODEMAP:node:" + n4 + ":its candidate map is stale, because it refuses map HEAD: its voters are unknown"},
		},
		{
			"stale, with another map of this version", func(f *field) { f.at(4).Hash, f.at(4).Fresh = cluster.Digest{1}, false },
			[]string{"ERROR:ENODEMAP:node:" + n4 + ":enforces another candidate map HEAD: hash 010000000000 instead of HASH"},
		},
		{
			"stale", func(f *field) { f.at(4).Fresh = false },
			[]string{"ERROR:ENODEMAP:node:" + n4 + ":its candidate map is stale, because no beacon arrived in time"},
		},
	} {
		expect(t, c)
	}
}
