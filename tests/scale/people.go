package scale

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// keysPerPerson Ed25519 keys make the keys of all people as large as they may be.
const keysPerPerson = 5

// Removal tells how the removal of a scoped person spread, with a map at the limits of people,
// keys and scopes. Times are virtual, in seconds from the request on.
type Removal struct {
	Nodes       int     `json:"nodes"`
	Loss        float64 `json:"loss"` // share of lost packets
	Map         int     `json:"map"`  // bytes
	Half        float64 `json:"half"` // until half of the nodes refused
	Last        float64 `json:"last"` // until the last one did
	MasterBytes int64   `json:"master_bytes"`
	Processor   float64 `json:"processor"` // seconds that the master's masterd took
}

// String returns the removal as a line for people.
func (r Removal) String() string {
	return fmt.Sprintf("%4d nodes, removal of a person, %2.0f %% lost: map %.0f KB; half refuse after %.3f s, the last after %.3f s; master: %.1f MB, %.2f s of a processor",
		r.Nodes, 100*r.Loss, float64(r.Map)/1000, r.Half, r.Last, float64(r.MasterBytes)/1e6, r.Processor)
}

func makePersonName(i int) string { return fmt.Sprintf("person%03d", i) }

func makeGroupTag(i int) string { return fmt.Sprint("group", i%state.MaxScopes) }

// addScopedPeople fills a state with scoped people. Every light node is in the scope of
// person 0, 32, 64 and so on, and in one other.
func (c *crowd) addScopedPeople(s *state.State) {
	for i, m := range c.members {
		n := s.Nodes[m.id]
		n.Flags.MasterCapable, n.Isolation = false, state.IsolationComplete
		n.Tags = slices.Compact([]string{makeGroupTag(0), makeGroupTag(i)})
	}
	for i := range candmap.MaxAllPeople {
		a := state.Admin{Name: makePersonName(i), Scope: &state.Scope{Tags: []string{makeGroupTag(i)}}, Changed: candmap.Stamp(time.Now())}
		for k := range keysPerPerson {
			a.SSH = append(a.SSH, statetest.SSHKey(i, fmt.Sprint("person", k)))
		}
		s.Admins = append(s.Admins, a)
	}
}

// addPeople adds people with one key each and no scope.
func (c *crowd) addPeople(s *state.State) {
	for i := range c.people {
		s.Admins = append(s.Admins, state.Admin{Name: makePersonName(i), SSH: []cluster.SSHKey{statetest.SSHKey(i, "person")}, Changed: candmap.Stamp(time.Now())})
	}
}

// measureRemoval removes a person who is root on all light nodes.
func (f *fleet) measureRemoval(name string, loss float64, seed uint64) Removal {
	f.t.Helper()
	master, cpu := f.Master(), filepath.Join(f.t.TempDir(), "cpu")
	f.Net.SetLoss(loss, seed)
	stopProfile, err := f.out.profile(cpu)
	f.must(err)
	began, sent := time.Now(), master.Host.Traffic().SentBytes
	id := f.submitRemoval(name)
	served := f.awaitRefusals(began)
	if j := f.Job(id); j.Status != state.JobSuccess {
		f.t.Errorf("removal: %s: %s", j.Status, j.Error)
	}
	f.must(stopProfile())
	took, err := processorTime(cpu, master.Short())
	f.must(err)
	st, err := master.Masterd().State()
	f.must(err)
	r := Removal{
		Nodes: len(f.lights) + whole, Loss: loss, Map: len(st.Head().Payload), Half: served[len(served)/2].Seconds(), Last: served[len(served)-1].Seconds(),
		MasterBytes: master.Host.Traffic().SentBytes - sent, Processor: took.Seconds(),
	}
	f.Net.SetLoss(0, 0)
	f.steady()
	return r
}

// submitRemoval has the light nodes watch a person, and requests the removal.
func (f *fleet) submitRemoval(name string) int64 {
	f.t.Helper()
	for _, n := range f.lights {
		n.watch(func(m *candmap.Map) bool { return isRootOn(m, name, n.id) })
	}
	op, err := opcode.New(opcode.ClusterAdmin, name, roles.AdminRequest{Name: name, Remove: true})
	f.must(err)
	id, err := f.Master().Masterd().Submit(f.t.Context(), []json.RawMessage{op.Body}, []string{op.Summary}, "test", rpc.NewRequestID())
	f.must(err)
	return id
}

func isRootOn(m *candmap.Map, name string, node cluster.NodeID) bool {
	return slices.ContainsFunc(m.ListPeopleOn(node), func(p candmap.Person) bool { return p.Name == name })
}
