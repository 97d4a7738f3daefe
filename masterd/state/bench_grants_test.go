package state_test

import (
	"bytes"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// benchTags is how many different tags the nodes of a benchmark have. Each node has two.
const benchTags = 20

// BenchmarkGrants measures a voter's work for one change, without raft, in clusters of three
// sizes. Each change is proposed once and applied once. It also reports the size of the state:
// encoded, in memory, and what the grants add to it.
func BenchmarkGrants(b *testing.B) {
	for _, size := range []struct{ grants, nodes int }{{20, 100}, {200, 1000}, {2000, 4000}} {
		b.Run(fmt.Sprintf("%d grants on %d nodes", size.grants, size.nodes), func(b *testing.B) {
			l := clusterOf(b, size.nodes)
			plain := len(snapshot(b, l.S))
			on := false
			b.Run("tag without grants", func(b *testing.B) { benchTag(b, l, &on) })
			describe(l, manyGrants(size.grants, "db.example.com"))
			for _, n := range l.S.SortedNodes() {
				l.Do(state.KindGrantIssue, state.GrantIssue{Node: n.UUID, Number: 1, Until: l.Now.Add(720 * time.Hour), List: l.S.GrantsOf(n.UUID).Digest()})
			}
			l.Log = nil
			b.Run("tag", func(b *testing.B) {
				benchTag(b, l, &on)
				all := snapshot(b, l.S)
				b.ReportMetric(float64(len(all))/1e6, "MB-snapshot")
				b.ReportMetric(float64(len(all)-plain)/1e6, "MB-of-grants")
				b.ReportMetric(heapOf(b, all), "MB-heap")
			})
			b.Run("description", func(b *testing.B) {
				defer reportCPU(b)()
				texts := []grants.Config{manyGrants(size.grants, "db2.example.com"), manyGrants(size.grants, "db.example.com")}
				for i := 0; b.Loop(); i++ {
					commit(b, l, state.KindGrants, state.GrantsChange{Text: "text", Config: texts[i%2], Was: cluster.DigestOf([]byte(l.S.GrantsText()))})
				}
			})
		})
	}
}

func benchTag(b *testing.B, l *statetest.Lab, on *bool) {
	defer reportCPU(b)()
	for b.Loop() {
		c := state.NodeChange{Node: statetest.ID(50), AddTags: []string{"t7"}}
		if *on {
			c.AddTags, c.DelTags = nil, c.AddTags
		}
		*on = !*on
		commit(b, l, state.KindNodeChange, c)
	}
}

// manyGrants describes certificates: a tenth of them for all nodes, the others by tag.
func manyGrants(n int, name string) grants.Config {
	c := grants.Config{Authorities: []string{"services"}}
	for i := range n {
		to := []string{fmt.Sprint("tag:t", i%benchTags)}
		if i%10 == 0 {
			to = []string{grants.ToAll}
		}
		c.Grants = append(c.Grants, grants.Grant{Name: fmt.Sprintf("grant-%04d", i), To: to, Certificate: &grants.Certificate{
			Authority: "services", Use: []string{grants.UseClient, grants.UseServer}, Names: []string{grants.TemplateName, name}, Seconds: 720 * 3600,
		}})
	}
	return c
}

// clusterOf returns a cluster with many nodes. It gets them by a recovery, because to admit
// them one by one takes too long.
func clusterOf(b *testing.B, nodes int) *statetest.Lab {
	l := statetest.New(b)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelGrants})
	all := l.S.Roster().Nodes()
	for i := 2; i <= nodes; i++ {
		n := statetest.Node(i)
		all = append(all, candmap.RosterNode{
			UUID: n.Node, Incarnation: 1, Name: n.Name, Addresses: n.Addresses, Ports: n.Ports, HostKeys: n.HostKeys,
			Flags: cluster.Flags{MasterCapable: true, VMCapable: true}, Server: []cluster.Digest{n.Server}, Identity: []cluster.Digest{n.Identity},
		})
	}
	roster, err := candmaptest.BuildRoster(all, l.S.Roster().Settings())
	if err != nil {
		b.Fatal(err)
	}
	m := *l.S.HeadMap()
	m.Version, m.Previous, m.Roster = m.Version+1, l.S.Head().Hash, roster.Hash()
	payload, err := m.Encode()
	if err != nil {
		b.Fatal(err)
	}
	r := revival(l, 1)
	r.Maps, r.Roster = append(r.Maps, payload), roster
	l.S = tagged(b, mustRecover(b, l.S, r))
	return l
}

// tagged gives two tags to each node. Without grants these do not show in the map.
func tagged(b *testing.B, s *state.State) *state.State {
	var out []byte
	i, none := 0, []byte(`"tags":[]`)
	for part := range bytes.SplitSeq(snapshot(b, s), none) {
		if i > 0 {
			out = fmt.Appendf(out, `"tags":["t%d","u%d"]`, i%benchTags, i%benchTags)
		}
		out, i = append(out, part...), i+1
	}
	return mustDecode(b, out)
}

// reportCPU reports the processor time of one operation, which hardly depends on what else the
// machine does.
func reportCPU(b *testing.B) (done func()) {
	began := cpuTime(b)
	return func() { b.ReportMetric(float64((cpuTime(b)-began).Microseconds())/1e3/float64(b.N), "cpu-ms/op") }
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// heapOf returns how many megabytes a decoded snapshot needs in memory.
func heapOf(b *testing.B, text []byte) float64 {
	before := inUse()
	s := mustDecode(b, text)
	after := inUse()
	runtime.KeepAlive(s)
	return float64(after-before) / 1e6
}

func inUse() int64 {
	runtime.GC()
	runtime.GC() // also what pools held
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
