// Package release implements "rolekey ganeti release", which ends Rolekey's adoption of a Ganeti
// cluster. It hands root's SSH keys back to their previous manager, and then turns off Rolekey's own
// SSH access between nodes. The previous manager is either Ganeti or the site, meaning the
// administrators and their own tools. Retired lines are the authorized_keys lines that the adoption
// removed and saved.
//
// The command stores no progress. It works out the remaining steps from the state of the machines and
// of the Rolekey cluster, so a second run finishes an interrupted one. Rolekey's keys stay valid until
// every login has been shown to work with the restored keys alone.
package release

import (
	"context"
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// Cluster provides the calls that this package makes to the Rolekey cluster, with root's rights.
type Cluster interface {
	// ReadRecord returns the cluster's record of the adopted Ganeti. Its Mode is empty if there is no
	// adoption. On error, ReadRecord also returns the last record that this node knows, if any.
	ReadRecord(ctx context.Context) (wire.Ganeti, error)
	// ListMembers returns all nodes.
	ListMembers(ctx context.Context) ([]wire.Node, error)
	// ListAccess returns the names of the people and of the grants.
	ListAccess(ctx context.Context) (people, grants []string, err error)
	// StopSSH turns off Rolekey's SSH access between nodes (--ssh-reach=none), and returns the nodes
	// that have not confirmed the change. It keeps the adoption record, so that roles are still copied
	// from Ganeti for as long as any of Rolekey's keys may work.
	StopSSH(ctx context.Context, record wire.Ganeti) (pending []cluster.Name, err error)
	// EndAdoption deletes the cluster's record of the adopted Ganeti.
	EndAdoption(ctx context.Context) error
}

// Env gives Run access to the machines, the Rolekey cluster and the user.
type Env struct {
	Self  cluster.Name
	Local ganeti.Machine
	// Connect returns a Machine for each node in the Ganeti configuration, including this node.
	Connect func(ganeti.Config) map[cluster.Name]ganeti.Machine
	// Dial returns a client for the Rolekey cluster that this machine belongs to.
	Dial func(ganeti.Config) Cluster
	// Lock acquires the lock that serializes the commands "rolekey ganeti adopt", "sync" and "release"
	// on this machine.
	Lock func(context.Context) (unlock func(), err error)
	// Confirm asks a question, and returns an error unless the answer is yes.
	Confirm func(question string) error
	// Print prints a line for the user. The arguments may contain untrusted text from other nodes.
	Print func(format string, args ...any)
}

// Options holds the command-line options of "rolekey ganeti release".
type Options struct {
	DryRun bool
	Leave  bool // also make all nodes leave the Rolekey cluster
	Force  bool // do not ask the user to confirm Leave
	// KeysBy is who will manage root's SSH keys. If it is empty, the keys return to whoever managed
	// them before the adoption.
	KeysBy ganeti.KeyManager
}

// Open describes a step that Run could not finish.
type Open struct {
	Node   cluster.Name // the affected node, or empty for the whole cluster
	Text   string
	Remedy string // what the user must do before running the command again; may be empty
}

// run holds the state of one execution of "rolekey ganeti release".
type run struct {
	Env
	Options
	snapshot
	keysReturned bool
	open         []Open
	keepers      keepers
	unlock       func() // nil while the lock is not held
}

// Run ends Rolekey's adoption of the Ganeti cluster. It completes as many steps as it can, and returns
// the steps that are left for a later run.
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

// prepare inspects the Ganeti and Rolekey clusters and, for --leave, asks the user for confirmation. It
// changes nothing. It runs without Env.Lock, so that an unanswered prompt does not block Ganeti's hook,
// which takes the same lock.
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
