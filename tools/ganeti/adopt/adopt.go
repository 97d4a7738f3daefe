// Package adopt brings the nodes of a running Ganeti cluster into a Rolekey cluster.
//
// An adoption stores what it found on the nodes (ganeti.Record), but not its progress. Each run takes a
// snapshot of both clusters, and derives the steps that are still needed, so any run can
// finish an interrupted one. In one pass, the command takes a snapshot and carries out those steps.
//
// Ganeti's own SSH keys keep working until every login that Ganeti needs has been tested with Rolekey's
// keys alone. The code calls this test the proof. Package ganeti defines further terms.
package adopt

import (
	"context"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// SSHLease is the value of --ssh-lease that a full adoption sets. It limits how long Ganeti's SSH
// logins keep working while Rolekey has no majority.
const SSHLease = 30 * 24 * time.Hour

const (
	// maxPasses limits how many times Apply inspects the Ganeti and Rolekey clusters and runs the
	// remaining adoption steps. Apply starts over after clearing Ganeti's modify_ssh_setup flag, and
	// whenever Ganeti's nodes change.
	maxPasses = 6

	maxParallel = 16 // maximum number of machines handled concurrently
	maxAttempts = 6  // maximum attempts at promoting nodes, and at testing logins
)

// Options holds the administrator's choices for an adoption.
type Options struct {
	Mode       cluster.GanetiMode
	Name       cluster.Name // name of the Rolekey cluster; empty means the name of the Ganeti cluster
	Recipients []string     // public keys to which a new recovery key is encrypted
	Admin      *Admin       // administrator to add; nil for none
}

// Admin is an administrator to add during the adoption.
type Admin struct {
	Name         string
	Keys         []byte // public SSH keys, in the input format of "rolekey cluster admin add --ssh-key"
	Fingerprints []string
}

// State is the state of the Rolekey cluster, as read from its master.
type State struct {
	Info   wire.Info
	Nodes  []wire.Node
	People []wire.Person
	Record wire.Ganeti
	Grants wire.Grants
}

// Master gives access to the master of this machine's Rolekey cluster, for the operations that the
// adoption cannot perform by running a rolekey command.
type Master interface {
	ReadState(ctx context.Context, cfg ganeti.Config) (State, error)
	StoreAdoption(ctx context.Context, cfg ganeti.Config, mode cluster.GanetiMode) error
	// CopyRoles copies the node roles from Ganeti to Rolekey once, and returns descriptions of the
	// problems that remain. The caller must hold Adopter.Lock.
	CopyRoles(ctx context.Context, cfg ganeti.Config) (open []string, err error)
	// StoreReport inspects the machines and stores the findings on the master, where "rolekey cluster
	// verify" reads them.
	StoreReport(ctx context.Context, cfg ganeti.Config) error
}

// Adopter adopts the Ganeti cluster whose master is this machine.
type Adopter struct {
	Options
	Self         cluster.Name
	Local        ganeti.Machine
	Connect      func(ganeti.Config) map[cluster.Name]ganeti.Machine
	Master       Master
	Lock         func(context.Context) (unlock func(), err error) // excludes concurrent sync and release commands
	CheckVersion func(ganetiVersion string) error
	Announce     func(step string) // called before each step that changes something
	// Backoff sets the delays between attempts to promote nodes and to test logins. Retries are needed
	// because new nodes and keys take a moment to propagate.
	Backoff task.Backoff
}

// errNextPass signals that Ganeti's configuration has changed since the clusters were inspected, so
// Apply must start over.
var errNextPass = errors.New("the nodes or roles of Ganeti keep changing")

// Apply performs the adoption steps that are still needed, and then verifies the cluster. If a check
// fails, the error is a *RefusedError.
func (a *Adopter) Apply(ctx context.Context) (Result, error) {
	r := &run{Adopter: a, result: Result{Mode: a.Mode, Steps: []string{}, Open: []string{}, Warnings: []string{}}}
	err := errNextPass
	for pass := 0; pass < maxPasses && errors.Is(err, errNextPass); pass++ {
		err = r.makePass(ctx)
	}
	if err == nil {
		err = r.verifyCluster(ctx)
	}
	return r.result, err
}

// run holds the state of one call of Apply.
type run struct {
	*Adopter
	*snapshot // snapshot of both clusters, taken at the start of the current pass
	unlock    func()
	openRoles []string // problems that remained after the roles were last copied from Ganeti
	result    Result
	approved  []node // Ganeti's master candidates when the run began
}

// makePass inspects both clusters, checks the preconditions, and performs the adoption steps that are
// still needed. It returns errNextPass if it must be called again.
func (r *run) makePass(ctx context.Context) (err error) {
	if r.unlock, err = r.Lock(ctx); err != nil {
		return err
	}
	defer r.releaseLock()

	if r.snapshot, err = r.takeSnapshot(ctx); err != nil {
		return err
	}
	if problems := r.listProblems(); len(problems) > 0 {
		return &RefusedError{Problems: problems}
	}

	if r.approved == nil {
		r.approved = r.selectNodes(func(n node) bool { return n.Candidate })
	}

	for _, s := range listSteps(r.Mode) {
		if err := r.takeStep(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) takeStep(ctx context.Context, s step) error {
	switch text := s.describe(r.snapshot); {
	case text != "":
		r.Announce(text)
		r.result.Steps = append(r.result.Steps, text)
	case !s.always:
		return nil
	}
	return s.take(r, ctx)
}

func (r *run) releaseLock() {
	if r.unlock != nil {
		r.unlock()
		r.unlock = nil
	}
}

// refreshState reloads r.state from Rolekey's master after a change.
func (r *run) refreshState(ctx context.Context) (err error) {
	r.state, err = r.Master.ReadState(ctx, r.cfg)
	return err
}
