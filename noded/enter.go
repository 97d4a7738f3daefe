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
	"rolekey/noded/enroll"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

func (d *Daemon) newInstaller() *enroll.Installer {
	return enroll.New(enroll.Config{
		Paths:     d.cfg.Paths,
		Addresses: d.cfg.Addresses,
		Ports:     d.cfg.Ports,
		Now:       d.cfg.now,
		Clocks:    d.cfg.clocks(),
		Log:       d.log,
		Audit:     d.audit,
		Masterd:   d.masterd,
		World: enroll.World{
			Listen:    d.cfg.Listen,
			Dial:      d.cfg.Dial,
			Addresses: d.cfg.listMachineAddresses,
			Source:    enroll.Source,
			SSHD:      d.sshd.Shown,
			RootKey:   d.firstKey,
		},
		Start:       d.startUp,
		Member:      d.adviseExistingMember,
		Check:       d.checkEntry,
		CheckInit:   d.checkFirstKeyType,
		Step:        d.step,
		DestroyKeys: d.destroyRoleKeys,
	})
}

// withMembershipLock wraps the handler h so that it runs under d.membershipLock. The argument phase is the
// state that "noded status" can show while h runs.
func withMembershipLock[T, R any](d *Daemon, phase string, h func(context.Context, *T) (R, error)) func(context.Context, *T) (any, error) {
	return func(ctx context.Context, req *T) (any, error) {
		end, err := d.begin(phase)
		if err != nil {
			return nil, err
		}
		defer end()
		return h(ctx, req)
	}
}

// serveRestore restores a cluster from a backup, while holding the lock for changing this machine's
// cluster membership. A dry run changes nothing and needs no lock.
func (d *Daemon) serveRestore(ctx context.Context, r *rpc.RestoreRequest) (any, error) {
	if r.DryRun {
		return d.entry.Restore(ctx, r)
	}
	return withMembershipLock(d, "initializing", d.entry.Restore)(ctx, r)
}

// contactTimeout is how long a join waits for the master to learn that this node has joined.
const contactTimeout = 5 * time.Second

// reachTimeout is how long a join waits for an incoming call from the master, which proves that the new
// node is reachable.
const reachTimeout = 15 * time.Second

// join makes this machine a node of an existing cluster. It then waits until the master knows that the
// node has joined. From then on, the master waits for this node too when the administrator makes a
// change. join also waits until the node's services have received the files granted to them.
//
// If a wait times out, the join still succeeds, and the work continues in the background. With the
// query parameter "await", join also waits for an incoming call from the master.
func (d *Daemon) join(ctx context.Context, r *rpc.JoinRequest) (rpc.JoinReply, error) {
	reply, err := d.entry.Join(ctx, r)
	m := d.runningMember()
	if err != nil || m == nil {
		return reply, err
	}
	if reply.Version.IsZero() { // the machine had already joined earlier
		reply.Version = m.keeper.View().At()
	}

	reach, cancel := slack.WithTimeout(ctx, reachTimeout)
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
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	select {
	case <-r.certs.Contacted():
	case <-r.ended:
	case <-ctx.Done():
	}
}

// firstKey creates root's SSH key for a new node. When a cluster is being created, the InitRequest
// specifies the key's type and storage. If that request is nil, the defaults apply.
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

// adviseExistingMember returns the hint for a user who tries to make this machine a node a second time.
// Following the hint must not destroy a healthy node. So commands suggested for the master omit the
// node's name: if this machine is a clone, the name would refer to the original machine.
func (d *Daemon) adviseExistingMember(id *identity.Identity) string {
	m := d.runningMember()
	switch {
	case m == nil:
		return "noded status says where this machine stands"
	case m.feed.Removed():
		return "that cluster no longer lists this node: noded leave --yes deletes its keys, maps and grants"
	case m.candidate(m.keeper.View()) && (m.keeper.Fresh() || len(m.feed.Sources()) == 0):
		return "gnt-node list shows it"
	case m.candidate(m.keeper.View()):
		return "gnt-node list shows it; " + m.adviseOnLostMajority()
	default:
		return fmt.Sprintf("noded status shows it. If this machine is a copy of %s, noded leave --yes clears it, and changes no other machine. "+
			"If it is the original, and is to leave its cluster, first run gnt-node remove on the master", id.Name)
	}
}
