package noded

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/noded/entry"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

func (d *Daemon) newInstaller() *entry.Installer {
	return entry.New(entry.Config{
		Paths:     d.cfg.Paths,
		Addresses: d.cfg.Addresses,
		Ports:     d.cfg.Ports,
		Now:       d.cfg.now,
		Clocks:    d.cfg.clocks(),
		Log:       d.log,
		Audit:     d.audit,
		Masterd:   d.masterd,
		World: entry.World{
			Listen:    d.cfg.Listen,
			Dial:      d.cfg.Dial,
			Addresses: d.cfg.machine,
			Source:    entry.Source,
			SSHD:      d.sshd.Shown,
			RootKey:   d.firstKey,
		},
		Start:       d.startUp,
		Member:      d.insteadOfAnew,
		Check:       d.checkEntry,
		Step:        d.step,
		DestroyKeys: d.destroyRoleKeys,
	})
}

// inTurn keeps others from changing what this machine belongs to while h does.
// Meanwhile noded status shows the phase.
func inTurn[T, R any](d *Daemon, phase string, h func(context.Context, *T) (R, error)) func(context.Context, *T) (any, error) {
	return func(ctx context.Context, req *T) (any, error) {
		end, err := d.begin(phase)
		if err != nil {
			return nil, err
		}
		defer end()
		return h(ctx, req)
	}
}

// serveRestore takes no turn for a dry run, which changes nothing.
func (d *Daemon) serveRestore(ctx context.Context, r *rpc.RestoreRequest) (any, error) {
	if r.DryRun {
		return d.entry.Restore(ctx, r)
	}
	return inTurn(d, "initializing", d.entry.Restore)(ctx, r)
}

// contactLimit bounds how long a join waits for the keyserver to hear of it.
const contactLimit = 5 * time.Second

// reachLimit bounds how long a join waits for a call of the master.
const reachLimit = 15 * time.Second

// join returns when the keyserver knows that this node has joined, so that the
// administrator's next change waits for this node too, and the services of this
// node have their grants. If that takes longer it goes on by itself: the node is a
// member already. With the parameter await it also waits for a call of the master.
func (d *Daemon) join(ctx context.Context, r *rpc.JoinRequest) (rpc.JoinReply, error) {
	reply, err := d.entry.Join(ctx, r)
	m := d.runningMember()
	if err != nil || m == nil {
		return reply, err
	}
	if reply.Version.IsZero() { // it had joined before
		reply.Version = m.keeper.View().At()
	}
	reach, cancel := slack.WithTimeout(ctx, reachLimit)
	defer cancel()
	m.awaitContact(ctx)
	reply.Lacks = strings.Join(m.awaitGrants(ctx), "\n")
	if n := m.self(); n != nil && rpc.LocalQuery(ctx, "await") != "" && !m.isMaster() && !m.callers.awaitReached(reach, m.readLease()) {
		reply.Unreached = netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded)
		reply.Ports = n.Ports
	}
	return reply, nil
}

func (r *running) awaitContact(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, contactLimit)
	defer cancel()
	select {
	case <-r.certs.Contacted():
	case <-r.ended:
	case <-ctx.Done():
	}
}

// firstKey makes root's SSH key for a new node: as a new cluster wants it, or one
// of the default kind.
func (d *Daemon) firstKey(ctx context.Context, node cluster.NodeID, init *rpc.InitRequest) (cluster.SSHKey, error) {
	if init == nil {
		return d.keys.Ensure(node)
	}
	spec, err := cluster.ParseSSHKeySpec(cmp.Or(init.SSHKeyType, cluster.DefaultSSHKey.Type), init.SSHKeyBits)
	if err != nil {
		return cluster.SSHKey{}, err
	}
	return d.keys.Create(ctx, rpc.SSHKeyOrder{SSHKeySpec: spec, Storage: cmp.Or(init.SSHKeyStorage, cluster.StorageFile)}, node)
}

// insteadOfAnew says what to do on a machine that is to become a node, and is one
// already. It never leads to the loss of one that is well. The machine may be a copy of
// the node, so no command for the master has the node's name.
func (d *Daemon) insteadOfAnew(id *identity.Identity) string {
	m := d.runningMember()
	switch {
	case m == nil:
		return "noded status says where this machine stands"
	case m.feed.Removed():
		return "that cluster no longer lists this node: noded leave --yes clears this machine"
	case m.candidate(m.keeper.View()) && (m.keeper.Fresh() || len(m.feed.Sources()) == 0):
		return "gnt-node list shows it"
	case m.candidate(m.keeper.View()):
		return "gnt-node list shows it; " + m.howToGoOn()
	default:
		return fmt.Sprintf("noded status shows it. If this machine is a copy of %s, noded leave --yes clears it, and changes no other machine. "+
			"If it is the original, and is to leave its cluster, first run gnt-node remove on the master", id.Name)
	}
}
