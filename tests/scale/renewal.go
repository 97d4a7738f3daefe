package scale

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/tests/harness/vcluster"
)

// Renewal tells what new certificates for all nodes cost, and how they delay revocations. Times are
// virtual, in seconds from the request on.
type Renewal struct {
	Nodes       int     `json:"nodes"`
	Job         float64 `json:"job"`
	Maps        uint64  `json:"maps"`
	MasterBytes int64   `json:"master_bytes"` // sent
	Processor   float64 `json:"processor"`    // real seconds that the master's masterd took
	Delays      []Delay `json:"delays"`
}

// Delay tells when the last node refused, for a revocation in one phase of a renewal.
type Delay struct {
	Revoked string  `json:"revoked"` // candidate or person
	Phase   string  `json:"phase"`
	Alone   float64 `json:"alone"` // the same revocation without a renewal
	During  float64 `json:"during"`
}

// String returns the renewal as lines for people.
func (r Renewal) String() string {
	text := fmt.Sprintf("%4d nodes, renewal: %.3f s, %d maps; master: %.1f MB, %.2f s of a processor", r.Nodes, r.Job, r.Maps, float64(r.MasterBytes)/1e6, r.Processor)
	for _, d := range r.Delays {
		text += fmt.Sprintf("\nthe last node refuses a %s after %.3f s in the phase %s, and after %.3f s without a renewal", d.Revoked, d.During, d.Phase, d.Alone)
	}
	return text
}

// phases are those of a renewal, in their order. A phase counts from the moment at which the first
// light node has reached it, so the master is still sending to most others.
var phases = []struct {
	name    string
	reached func(n *light, old cluster.Digest) bool // old is the node's pin from before
}{
	{"prepare", func(n *light, _ cluster.Digest) bool { return n.hasNextKey() }},
	{"overlap", func(n *light, _ cluster.Digest) bool { return len(n.listServerPins()) > 1 }},
	{"switch", func(n *light, old cluster.Digest) bool { return n.serverCert.getPin() != old }},
	{"retire", func(n *light, old cluster.Digest) bool { return !slices.Contains(n.listServerPins(), old) }},
}

func (n *light) listServerPins() []cluster.Digest { return n.keeper.View().Roster.Node(n.id).Server }

// revoker revokes one candidate or person for each phase.
type revoker struct {
	what string
	// submit has the light nodes watch number i, and requests the revocation.
	submit func(i int) (job int64)
}

// measureRenewal renews all certificates three times: undisturbed, with a demotion in each phase, and
// with the removal of a person in each phase. The fleet needs a spare node for each phase but one.
func (f *fleet) measureRenewal() Renewal {
	f.t.Helper()
	spare := f.Nodes[whole-1:]
	promoteAll := func() {
		for _, n := range spare {
			f.Must(vcluster.Candidate(n, true))
		}
		f.steady()
	}
	demotions := revoker{"candidate", func(i int) int64 { return f.submitDemotion(spare[i]) }}
	removed := 0
	removals := revoker{"person", func(int) int64 { removed++; return f.submitRemoval(makePersonName(removed)) }}

	r := f.measureUndisturbed()
	r.Delays = f.measureDelays(removals, func() {})
	promoteAll()
	r.Delays = append(f.measureDelays(demotions, promoteAll), r.Delays...)
	return r
}

func (f *fleet) measureUndisturbed() Renewal {
	f.t.Helper()
	master, cpu := f.Master(), filepath.Join(f.t.TempDir(), "cpu")
	stopProfile, err := f.out.profile(cpu)
	f.must(err)
	began, sent, version := time.Now(), master.Host.Traffic().SentBytes, f.getMapNumber()
	j := f.renewAll(func([]cluster.Digest) {})
	f.must(stopProfile())
	took, err := processorTime(cpu, master.Short())
	f.must(err)
	r := Renewal{
		Nodes: len(f.lights) + len(f.Nodes), Job: j.End.Sub(began).Seconds(), Maps: f.getMapNumber() - version,
		MasterBytes: master.Host.Traffic().SentBytes - sent, Processor: took.Seconds(),
	}
	f.t.Log(r)
	f.steady()
	return r
}

func (f *fleet) getMapNumber() uint64 { return f.lights[0].keeper.View().Map.Version }

// measureDelays makes the revocations without a renewal, calls undo, and makes them during one.
func (f *fleet) measureDelays(r revoker, undo func()) []Delay {
	f.t.Helper()
	delays := make([]Delay, len(phases))
	revoke := func(i int) float64 {
		began := time.Now()
		id := r.submit(i)
		defer f.awaitSuccess(id)
		return slices.Max(f.awaitRefusals(began)).Seconds()
	}
	for i, p := range phases {
		delays[i] = Delay{Revoked: r.what, Phase: p.name, Alone: revoke(i)}
		f.Pass(breath)
	}
	undo()
	f.renewAll(func(old []cluster.Digest) {
		for i, p := range phases {
			f.awaitPhase(p.reached, old)
			delays[i].During = revoke(i)
		}
	})
	f.steady()
	return delays
}

// renewAll renews the certificates of all nodes, and checks the result. meanwhile gets the pins that
// the light nodes had.
func (f *fleet) renewAll(meanwhile func(old []cluster.Digest)) *state.Job {
	f.t.Helper()
	var old []cluster.Digest
	for _, n := range f.lights {
		old = append(old, n.serverCert.getPin())
	}
	id, err := f.SubmitTo(f.Master(), vcluster.Change{ID: opcode.ClusterRenewCrypto, NewCerts: true})
	f.must(err)
	meanwhile(old)
	j := f.awaitSuccess(id)
	for i, n := range f.lights {
		if pin := n.serverCert.getPin(); pin == old[i] || !slices.Equal(n.listServerPins(), []cluster.Digest{pin}) {
			f.t.Fatalf("%s is not renewed: %v", n.name, j.Log)
		}
	}
	return j
}

// awaitPhase waits until a light node has reached a phase.
func (f *fleet) awaitPhase(reached func(*light, cluster.Digest) bool, old []cluster.Digest) {
	f.t.Helper()
	f.awaitClosely(func() error {
		for i, n := range f.lights {
			if reached(n, old[i]) {
				return nil
			}
		}
		return errors.New("no node has reached the phase")
	})
}

// awaitSuccess returns as soon as a job has ended, so that the next phase is not missed.
func (f *fleet) awaitSuccess(id int64) (j *state.Job) {
	f.t.Helper()
	master := f.Master().Masterd()
	f.awaitClosely(func() error {
		st, err := master.State()
		if err != nil {
			return err
		}
		if j = st.Jobs[id]; j == nil || !j.Status.Ended() {
			return fmt.Errorf("job %d has not ended", id)
		}
		return nil
	})
	if j.Status != state.JobSuccess {
		f.t.Fatalf("%v: %s: %s", j.Summary, j.Status, j.Error)
	}
	return j
}
