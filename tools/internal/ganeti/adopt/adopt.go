// Package adopt takes a live Ganeti's nodes into a cluster of Rolekey.
//
// The record says what was found, but not the progress. Each run surveys both clusters and derives
// the steps that are still needed, so any run can finish an interrupted one.
// Ganeti's own keys keep working until every login that Ganeti needs has been proved without them.
package adopt

import (
	"context"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// SSHLease is the SSH lease that a full adoption sets.
const SSHLease = 30 * 24 * time.Hour

const (
	maxPasses   = 6  // one ends at Ganeti's flag, and one at each change of Ganeti's nodes
	maxParallel = 16 // machines that are worked on at once
	maxAttempts = 6  // to promote, and to log in
)

// Options is what the administrator asks for.
type Options struct {
	Mode       cluster.GanetiMode
	Name       cluster.Name // of Rolekey's cluster; empty: that of Ganeti's
	Recipients []string     // public keys to which a new recovery key is encrypted
	Admin      *Admin       // nil: nobody is added
}

// Admin is a person to add.
type Admin struct {
	Name         string
	Keys         []byte // as "rolekey cluster admin add --ssh-key" reads them
	Fingerprints []string
}

// State is what Rolekey's master knows.
type State struct {
	Info   wire.Info
	Nodes  []wire.Node
	People []wire.Person
	Record wire.Ganeti
	Grants wire.Grants
}

// Master is the master of this machine's Rolekey cluster, for what has no command of its own.
type Master interface {
	ReadState(ctx context.Context, cfg ganeti.Config) (State, error)
	StoreAdoption(ctx context.Context, cfg ganeti.Config, mode cluster.GanetiMode) error
	// CopyRoles makes one pass of sync, and returns what stays open. The caller has the lock.
	CopyRoles(ctx context.Context, cfg ganeti.Config) (open []string, err error)
	// StoreReport inspects the machines, and stores the findings for verify.
	StoreReport(ctx context.Context, cfg ganeti.Config) error
}

// Adopter adopts the Ganeti cluster whose master is this machine.
type Adopter struct {
	Options
	Self         cluster.Name
	Local        ganeti.Machine
	Connect      func(ganeti.Config) map[cluster.Name]ganeti.Machine
	Master       Master
	Lock         func(context.Context) (unlock func(), err error) // keeps sync and release out
	CheckVersion func(ganetiVersion string) error
	Announce     func(step string) // called before each step that changes something
	// Backoff has the pauses between attempts to promote and to log in. New nodes and keys need a moment to spread.
	Backoff task.Backoff
}

// errNextPass ends a pass whose survey is out of date.
var errNextPass = errors.New("the nodes or roles of Ganeti keep changing")

// Apply takes the steps that are needed, and verifies the cluster. If a check fails, the error
// is a *RefusedError.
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

// run is one call of Apply.
type run struct {
	*Adopter
	*survey   // of the present pass
	unlock    func()
	openRoles []string // what the last pass of sync left open
	result    Result
	approved  []node // the candidates when the run began
}

// makePass surveys the clusters, and takes the steps that follow from the survey.
func (r *run) makePass(ctx context.Context) (err error) {
	if r.unlock, err = r.Lock(ctx); err != nil {
		return err
	}
	defer r.releaseLock()
	if r.survey, err = r.takeSurvey(ctx); err != nil {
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
	switch text := s.describe(r.survey); {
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

// refreshState reads what Rolekey's master knows after a change.
func (r *run) refreshState(ctx context.Context) (err error) {
	r.state, err = r.Master.ReadState(ctx, r.cfg)
	return err
}
