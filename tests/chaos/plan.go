package chaos

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// Plan describes a run. The same plan leads to the same commands and faults, but their order in time
// also depends on the scheduler and on maps.
type Plan struct {
	Seed    uint64
	Nodes   int
	Clients int
	Pool    int           // candidate_pool_size
	Length  time.Duration // of the part with commands and faults
	Rest    time.Duration // longest pause of a client between two commands
	Faults  []FaultKind   // that may happen
	Readds  bool          // nodes leave and are added again

	conditions
}

// FaultKind names a fault.
type FaultKind string

// Faults. Each ends after some seconds.
const (
	Kill     FaultKind = "kill -9 of all daemons"
	Reboot   FaultKind = "power failure"
	Stop     FaultKind = "SIGSTOP"
	Cut      FaultKind = "partition"
	OneWay   FaultKind = "one-way partition"
	Loss     FaultKind = "packet loss"
	Full     FaultKind = "full disk"
	ReadOnly FaultKind = "read-only disk"
	Hung     FaultKind = "disk that does not write"
	Restore  FaultKind = "restored disk"
	Clock    FaultKind = "clock step"

	KillNoded    FaultKind = "kill -9 of noded" // sshd and its connections go on
	KeysReadOnly FaultKind = "read-only key files"

	blackout    FaultKind = "power failure of all nodes"
	slowSyncs   FaultKind = "slow syncs" // Size is the time of one, in seconds
	stopMasterd FaultKind = "stop of masterd"
)

// Fault is one fault.
type Fault struct {
	Kind  FaultKind
	Nodes []int         // numbers of the nodes that it hits
	For   time.Duration // how long it lasts
	Size  float64       // from 0 to 1: how bad it is
}

// String names the fault and its nodes.
func (f Fault) String() string {
	return fmt.Sprintf("%s of %v for %.1f s", f.Kind, f.Nodes, f.For.Seconds())
}

// dice returns the source of all choices that one actor makes.
func (p *Plan) dice(actor int) *rand.Rand { return rand.New(rand.NewPCG(p.Seed, uint64(actor))) }

// NewPlan returns a plan whose size depends on the seed, too.
func NewPlan(seed uint64, length time.Duration, faults []FaultKind) *Plan {
	p := &Plan{Seed: seed, Length: length, Faults: faults, Rest: time.Second}
	r := p.dice(0)
	p.Nodes, p.Clients = 4+r.IntN(3), 2+r.IntN(3)
	p.Pool = []int{1, 2, 3, 3, 5}[r.IntN(5)]
	p.Readds = r.IntN(2) == 0
	return p
}

// fault chooses the next fault.
func (p *Plan) fault(r *rand.Rand) Fault {
	f := Fault{
		Kind: p.varyFault(pick(r, p.Faults)), Nodes: []int{r.IntN(p.Nodes)},
		For: time.Duration(r.IntN(8000)) * time.Millisecond, Size: r.Float64(),
	}
	if f.Kind == Cut && r.IntN(2) == 0 {
		f.Nodes = append(f.Nodes, r.IntN(p.Nodes))
	}
	return f
}
