package scale

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/memnet"
	"rolekey/tests/harness/vcluster"
)

// Results is what `make scale` writes, for tests/scale/curves.
type Results struct {
	Revocations []Revocation `json:"revocations"`
	Gossip      []Gossip     `json:"gossip"`
	Sizes       []Size       `json:"sizes"`
	Removals    []Removal    `json:"removals"`
	Renewals    []Renewal    `json:"renewals"`
}

// Revocation tells how a demotion spread. Times are virtual, in seconds from the request on.
// Packets and bytes are those that a light node sent and received, on average.
type Revocation struct {
	Nodes       int     `json:"nodes"`
	Way         string  `json:"way"`  // push, gossip or both
	Loss        float64 `json:"loss"` // share of lost packets
	Half        float64 `json:"half"` // until half of the nodes refused
	Last        float64 `json:"last"` // until the last one did
	Job         float64 `json:"job"`  // until all have the new roster, too
	Packets     float64 `json:"packets"`
	Bytes       float64 `json:"bytes"`
	MasterBytes int64   `json:"master_bytes"` // sent
	Processor   float64 `json:"processor"`    // seconds that the master's masterd took; zero: not measured
}

// Size tells what a cluster costs. Times are real ones, in seconds.
type Size struct {
	Nodes  int     `json:"nodes"`
	Map    int     `json:"map"`    // bytes
	Roster int     `json:"roster"` // bytes
	State  int     `json:"state"`  // bytes
	Memory int64   `json:"memory"` // bytes of the master's masterd
	List   float64 `json:"list"`
	Verify float64 `json:"verify"` // processor time of the master's masterd
}

// ways of a map to the nodes.
const (
	byPush   = "push"
	byGossip = "gossip"
	byBoth   = "both"
)

var ways = []string{byPush, byGossip, byBoth} // in the order of the results

// revocation promotes a node and measures its demotion.
func (f *fleet) revocation(way string, loss float64, seed uint64) Revocation {
	f.t.Helper()
	f.promote()
	f.refuseDeliveries(way == byGossip)
	f.Net.SetLoss(loss, seed)
	master := f.Master()
	cpu := filepath.Join(f.t.TempDir(), "cpu")
	end, err := f.out.profile(cpu)
	f.must(err)
	nodes, sent := f.traffic(), master.Host.Traffic().SentBytes
	served, job := f.demote()
	r := Revocation{
		Nodes: len(f.lights) + whole, Way: way, Loss: loss, Half: served[len(served)/2].Seconds(), Last: served[len(served)-1].Seconds(), Job: job.Seconds(),
		MasterBytes: master.Host.Traffic().SentBytes - sent,
	}
	f.must(end())
	after := f.traffic()
	r.Packets = float64(after.SentPackets+after.ReceivedPackets-nodes.SentPackets-nodes.ReceivedPackets) / float64(len(f.lights))
	r.Bytes = float64(after.SentBytes+after.ReceivedBytes-nodes.SentBytes-nodes.ReceivedBytes) / float64(len(f.lights))
	took, err := processorTime(cpu, master.Short())
	f.must(err)
	r.Processor = took.Seconds()
	f.refuseDeliveries(false)
	f.steady()
	return r
}

// traffic adds up what the light nodes sent and received.
func (f *fleet) traffic() (sum memnet.Traffic) {
	for _, n := range f.lights {
		t := n.host.Traffic()
		sum.SentPackets += t.SentPackets
		sum.SentBytes += t.SentBytes
		sum.ReceivedPackets += t.ReceivedPackets
		sum.ReceivedBytes += t.ReceivedBytes
	}
	return sum
}

// size measures what does not depend on the network.
func (f *fleet) size() Size {
	f.t.Helper()
	master := f.Master()
	st, err := master.Masterd().State()
	f.must(err)
	snapshot, err := state.EncodeSnapshot(st)
	f.must(err)
	s := Size{Nodes: len(f.lights) + whole, Map: len(st.Head().Payload), State: len(snapshot), Memory: masterMemory()}
	for _, doc := range st.Roster().Docs() {
		s.Roster += len(doc)
	}
	var lists []float64
	for range 5 {
		began := realTime()
		text, err := master.Ask("/2/nodes?bulk=1")
		f.must(err)
		lists = append(lists, (realTime() - began).Seconds())
		if n := strings.Count(string(text), `"uuid"`); n < s.Nodes {
			f.t.Errorf("the list has %d nodes of %d", n, s.Nodes)
		}
	}
	slices.Sort(lists)
	s.List = lists[len(lists)/2]
	s.Verify = f.verify()
	return s
}

// verify runs gnt-cluster verify, without SSH, which light nodes do not have.
func (f *fleet) verify() (processor float64) {
	f.t.Helper()
	f.Must(vcluster.Change{ID: opcode.ClusterSetParams, SSHSetup: new(false)})
	f.steady()
	master := f.Master()
	cpu := filepath.Join(f.t.TempDir(), "cpu")
	end, err := f.out.profile(cpu)
	f.must(err)
	j := f.Do(vcluster.Change{ID: opcode.ClusterVerify})
	f.must(end())
	if !j.Status.Ended() || len(j.Log) == 0 {
		f.t.Errorf("verify: %s: %s", j.Status, j.Error)
	}
	took, err := processorTime(cpu, master.Short())
	f.must(err)
	return took.Seconds()
}

// String returns the revocation as a line for people.
func (r Revocation) String() string {
	return fmt.Sprintf("%4d nodes, %-6s, %2.0f %% lost: half refuse after %.3f s, the last after %.3f s, all is done after %.3f s; a node: %.0f packets, %.0f KB; master: %.1f MB, %.2f s of a processor",
		r.Nodes, r.Way, 100*r.Loss, r.Half, r.Last, r.Job, r.Packets, r.Bytes/1000, float64(r.MasterBytes)/1e6, r.Processor)
}

// String returns the size as a line for people.
func (s Size) String() string {
	return fmt.Sprintf("%4d nodes: map %.1f KB, roster %.0f KB, state %.0f KB; master: %.0f MB; list %.0f ms; verify: %.2f s of a processor",
		s.Nodes, float64(s.Map)/1000, float64(s.Roster)/1000, float64(s.State)/1000, float64(s.Memory)/1e6, 1000*s.List, s.Verify)
}
