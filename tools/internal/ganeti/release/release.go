// Package release ends an adoption: it gives root's SSH keys back to whoever managed them, Ganeti
// or the site, and then turns off what Rolekey did in their place.
//
// A run stores no progress. It finds what is left to do on the machines and in the cluster's
// record, so a second run finishes an interrupted one. Both kinds of keys work until every login is
// proved with Ganeti's keys alone.
package release

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// Cluster is the Rolekey cluster, as root reaches it.
type Cluster interface {
	// ReadRecord returns what the cluster stores about Ganeti. Without an adoption the mode is empty.
	// With an error, it returns what this node knew last, if anything.
	ReadRecord(ctx context.Context) (wire.Ganeti, error)
	// ListMembers returns all nodes.
	ListMembers(ctx context.Context) ([]wire.Node, error)
	// ListAccess returns the names of the people and of the grants.
	ListAccess(ctx context.Context) (people, grants []string, err error)
	// StopSSH sets --ssh-reach=none, and returns the nodes that have not confirmed it. The record
	// stays, so that roles are copied for as long as a key of Rolekey's may work.
	StopSSH(ctx context.Context, record wire.Ganeti) (pending []cluster.Name, err error)
	// EndAdoption deletes the record.
	EndAdoption(ctx context.Context) error
}

// Env is what a release works on.
type Env struct {
	Self  cluster.Name
	Local ganeti.Machine
	// Connect returns the machines of the nodes of a configuration, this one included.
	Connect func(ganeti.Config) map[cluster.Name]ganeti.Machine
	// Dial returns the Rolekey cluster of this machine.
	Dial func(ganeti.Config) Cluster
	// Lock waits until no other adopt, sync or release runs on this machine.
	Lock func(context.Context) (unlock func(), err error)
	// Confirm asks a question, and returns an error unless the answer is yes.
	Confirm func(question string) error
	// Print prints a line. The arguments may be text from other nodes.
	Print func(format string, args ...any)
}

// Options are the options of the command.
type Options struct {
	DryRun bool
	Leave  bool              // all nodes leave the Rolekey cluster
	Force  bool              // without the question for Leave
	KeysBy ganeti.KeyManager // empty: whoever managed them before the adoption
}

// Open is something that a release could not finish.
type Open struct {
	Node   cluster.Name // empty: the cluster
	Text   string
	Remedy string // what to do before the next run, if anything
}

// run is one release.
type run struct {
	Env
	Options
	survey
	keysReturned bool
	open         []Open
	unlock       func() // nil while the lock is not held
}

// Run releases as much as it can, and returns what is left for a later run.
func Run(ctx context.Context, env Env, opts Options) ([]Open, error) {
	r := &run{Env: env, Options: opts}
	defer r.dropLock()
	if err := r.prepare(ctx); err != nil {
		return nil, err
	}
	var err error
	if r.DryRun {
		err = r.printPlan(ctx)
	} else {
		err = r.release(ctx)
	}
	return append(r.listMissing(), r.open...), err
}

// prepare looks at both clusters and asks for confirmation. It changes nothing. It does not hold the
// lock, for which Ganeti's hook would wait as long as the question is unanswered.
func (r *run) prepare(ctx context.Context) error {
	if err := r.inspectClusters(ctx); err != nil {
		return err
	}
	if r.recordErr != nil && r.record.Mode == "" && r.needsKeys() && !r.returnsToSite() {
		r.Print("Warning: Rolekey's record cannot be read. Each candidate of Ganeti gets its keys, also one that root has demoted or removed in Rolekey.")
	}
	if !r.Leave || r.facts[r.Self].Member == "" {
		return nil
	}
	r.printLosses(ctx)
	if r.DryRun || r.Force {
		return nil
	}
	return r.Confirm("All nodes leave the Rolekey cluster, which destroys its keys and its state. Continue?")
}

func (r *run) release(ctx context.Context) error {
	if err := r.takeLock(ctx); err != nil {
		return err
	}
	if r.needsKeys() {
		if err := r.returnKeys(ctx); err != nil {
			return err
		}
	}
	if len(r.missing)+len(r.open) > 0 {
		return ctx.Err()
	}
	return r.turnOff(ctx)
}

func (r *run) takeLock(ctx context.Context) error {
	unlock, err := r.Lock(ctx)
	if err != nil {
		return fmt.Errorf("wait for another adopt, sync or release: %w", err)
	}
	r.unlock = unlock
	return nil
}

func (r *run) dropLock() {
	if r.unlock != nil {
		r.unlock()
		r.unlock = nil
	}
}

func (r *run) addOpen(node cluster.Name, remedy, format string, args ...any) {
	r.open = append(r.open, Open{node, fmt.Sprintf(format, args...), remedy})
}
