package noded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/remaining"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/check"
	"rolekey/noded/identity"
	"rolekey/noded/mapsync"
	"rolekey/noded/masterip"
	"rolekey/noded/rolekeys"
	"rolekey/noded/ssconf"
	"rolekey/rpc"
)

// leaveCluster handles "noded leave", which takes this machine out of its cluster. The local
// administrator does not need the cluster's consent for that. The node's identity is removed last, so
// that an interrupted leave can be completed by running it again.
func (d *Daemon) leaveCluster(ctx context.Context, r *rpc.LeaveRequest) (any, error) {
	id, err := d.findIdentity()
	if err != nil {
		return nil, err
	}
	if interrupted, _ := d.entry.Interrupted(); id == nil && interrupted == "" {
		return d.leaveAgain(ctx, r)
	}
	if id != nil && !r.Certain {
		if err := d.mayLeave(ctx, id); err != nil {
			return nil, err
		}
	}

	var sessions []string
	if m := d.runningMember(); m != nil {
		sessions = m.describeSessions(m.logins.Report(ctx))
	}
	account := d.findSharedAccount()

	reply, err := d.leave(context.WithoutCancel(ctx), id, r.DeleteAdminKeys)
	if err != nil {
		return nil, fmt.Errorf("leave cluster: %w", err)
	}
	reply.Account, reply.Sessions = account, sessions
	if id != nil {
		reply.Machine = remaining.IdentifyInstallation(id.Node, id.Incarnation)
	}

	d.log.Warn("this node has left its cluster by order of local root")
	for _, k := range reply.Kept {
		d.log.Warn("an administrator's SSH key stays, because root has no other one",
			zap.String("name", k.Name), zap.String("key", k.Fingerprint), zap.Time("until", k.Until))
	}

	return reply, nil
}

// previewLeave reports what leaving the cluster would do to the administrators' SSH keys on this
// machine.
func (d *Daemon) previewLeave(ctx context.Context, _ *struct{}) (any, error) {
	id, err := d.findIdentity()
	if err != nil {
		return nil, err
	}
	reply, err := d.sshFiles(*cmp.Or(id, &identity.Identity{}), d.audit).PreviewLeave(ctx)
	reply.Account = d.findSharedAccount()
	return reply, err
}

func (d *Daemon) findSharedAccount() string {
	account, _ := d.sshd.Account() // the leave operation itself reports this error
	return nameSharedAccount(account)
}

// leaveAgain handles "noded leave" on a machine that is not in a cluster. If r.DeleteAdminKeys is set,
// it deletes the administrators' SSH keys that an earlier leave has kept. If there is nothing to do, it
// returns an error.
func (d *Daemon) leaveAgain(ctx context.Context, r *rpc.LeaveRequest) (rpc.LeaveReply, error) {
	if r.DeleteAdminKeys {
		if reply, found, err := d.sshFiles(identity.Identity{}, d.audit).DeleteKept(ctx); found || err != nil {
			reply.Account = d.findSharedAccount()
			return reply, err
		}
	}
	return rpc.LeaveReply{}, cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster")
}

func (d *Daemon) leave(ctx context.Context, id *identity.Identity, deleteAdminKeys bool) (reply rpc.LeaveReply, err error) {
	// A wiped node has no files of its own to delete, and its sandbox would refuse the attempt.
	isWiped := d.runningMember() != nil && check.IsWiped(d.cfg.Paths)
	defer d.shutDown()()

	if err := d.destroyKeys(ctx); err != nil {
		return reply, err
	}
	if !isWiped {
		if err := d.dropGrants(); err != nil {
			return reply, err
		}
	}

	if id != nil {
		reply, err = d.sshFiles(*id, d.audit).Leave(ctx, deleteAdminKeys)
	} else if deleteAdminKeys {
		reply, _, err = d.sshFiles(identity.Identity{}, d.audit).DeleteKept(ctx)
	}
	if err != nil {
		return reply, fmt.Errorf("take the cluster out of SSH's files: %w", err)
	}
	if isWiped {
		return reply, nil
	}

	if err := masterip.Release(d.cfg.Kernel, d.file(addressFile)); err != nil {
		return reply, err
	}
	if err := (ssconf.Dir{Path: d.cfg.Paths.SSConf}).Remove(); err != nil {
		return reply, err
	}

	if id != nil {
		d.keepKeyLogins(id.Cluster)
	}
	return reply, d.entry.Erase()
}

// destroyKeys makes masterd forget the cluster, and destroys the private keys of this node's role.
func (d *Daemon) destroyKeys(ctx context.Context) error {
	if err := d.masterd.Forget(ctx); err != nil {
		return err
	}
	return d.destroyRoleKeys(ctx)
}

func (d *Daemon) destroyRoleKeys(ctx context.Context) error {
	reply, err := rolekeys.DestroyAll(ctx, d.keys, d.masterd)
	if err == nil && len(reply.Problems) > 0 {
		err = fmt.Errorf("destroy keys: %q", reply.Problems)
	}
	return err
}

// leaveQueryTimeout is the timeout for checking with the other candidates, before leaving, whether this node is
// still a candidate.
const leaveQueryTimeout = 3 * time.Second

// mayLeave returns an error if this node is a master candidate, because a candidate may hold the last
// copy of the cluster's state. Before deciding, mayLeave fetches the newest map from the other
// candidates. So a node can leave right after its removal or demotion.
func (d *Daemon) mayLeave(ctx context.Context, id *identity.Identity) error {
	if err := d.needsUpgrade(ctx); err != nil {
		// The state was written by a newer release, so this release cannot tell what leaving would
		// destroy.
		return err
	}

	m := d.runningMember()
	if m == nil {
		if !atomicfile.Exists(d.cfg.Paths.CandidateCert()) {
			return nil
		}
		return notLeaving("this node has the keys of a master candidate of cluster %s, "+
			"and does not run: the last copy of that cluster's state may lie here", id.Cluster).
			WithHint("noded status says why it does not run; to destroy all of it: noded leave --yes-do-it")
	}

	if !m.candidate(m.keeper.View()) {
		return nil
	}
	answered, dropped := m.askCandidates(ctx)
	if dropped || !m.candidate(m.keeper.View()) {
		return nil
	}
	return m.explainNeed(answered)
}

func notLeaving(format string, args ...any) *cluster.Error {
	return cluster.Errorf(cluster.CodeConflict, format, args...)
}

// askCandidates fetches the newest map from all other candidates in parallel. It returns how many of
// them answered successfully, and whether any reported that this node was removed.
func (m *member) askCandidates(ctx context.Context) (answered int, dropped bool) {
	ctx, cancel := slack.WithTimeout(ctx, leaveQueryTimeout)
	defer cancel()
	for _, err := range task.Map(m.feed.Sources(), task.Unlimited, func(c cluster.NodeID) error { return m.feed.Ask(ctx, c) }) {
		if err == nil {
			answered++
		}
		dropped = dropped || errors.Is(err, mapsync.ErrRemoved)
	}
	return answered, dropped
}

// explainNeed returns the error that stops a candidate from leaving. The error explains what would be
// lost and what to do instead. answered is the number of other candidates that responded.
func (m *member) explainNeed(answered int) error {
	held := m.keeper.View().Map
	others := []string{}
	for _, c := range held.Candidates {
		if c.UUID != m.id.Node {
			others = append(others, string(c.Name))
		}
	}

	is := fmt.Sprintf("%s is a master candidate by map %s", m.name(), held.At())
	switch {
	case len(others) == 0:
		return notLeaving("%s, and the only one: the cluster's state, its authority and its jobs would be lost for good", is).
			WithHint("to keep a copy: gnt-cluster backup FILE --recipient KEY; to destroy the cluster: noded leave --yes-do-it")
	case answered == 0:
		return notLeaving("%s, and no other one answers (%s): this may be the last copy of the cluster's state", is, strings.Join(others, ", ")).
			WithHint("%s; to destroy this copy: noded leave --yes-do-it", m.adviseOnLostMajority())
	default:
		return notLeaving("%s: the cluster would lose a copy of its state, and its vote if it has one", is).
			WithHint("if this machine is a copy of %s, and the original runs: noded leave --yes-do-it, "+
				"which changes no other machine. If it is the original, first run gnt-node remove on the master", m.name())
	}
}

// adviseOnLostMajority returns advice for the administrator of a candidate whose cluster has lost the majority of
// its voters.
func (m *member) adviseOnLostMajority() string {
	if v := m.keeper.View(); v.Map != nil && v.Map.Recovery.Threshold == 0 {
		return "bring the other candidates back: without a recovery key, this cluster cannot continue without them"
	}
	return "if the other candidates are lost for good, gnt-cluster recover continues the cluster with this node"
}
