package noded

import (
	"cmp"
	"context"
	"fmt"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/identity"
	"rolekey/noded/masterip"
	"rolekey/noded/rolekeys"
	"rolekey/noded/ssconf"
	"rolekey/rpc"
)

// leaveCluster takes this machine out of its cluster, whatever the cluster thinks:
// local root decides. It removes the identity last, so that running it again
// completes it.
func (d *Daemon) leaveCluster(ctx context.Context, r *rpc.LeaveRequest) (any, error) {
	id, err := identity.Read(d.cfg.Paths.NodeDir())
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
		sessions = m.describeSessions(m.reportLogins(ctx))
	}
	account := d.findSharedAccount()
	reply, err := d.leave(context.WithoutCancel(ctx), id, r.DeleteAdminKeys)
	if err != nil {
		return nil, fmt.Errorf("leave cluster: %w", err)
	}
	reply.Account, reply.Sessions = account, sessions
	d.log.Warn("this node has left its cluster by order of local root")
	for _, k := range reply.Kept {
		d.log.Warn("an administrator's SSH key stays, because root has no other one",
			zap.String("name", k.Name), zap.String("key", k.Fingerprint), zap.Time("until", k.Until))
	}
	return reply, nil
}

// previewLeave says what leaving would do to the SSH keys of the administrators.
func (d *Daemon) previewLeave(ctx context.Context, _ *struct{}) (any, error) {
	id, err := identity.Read(d.cfg.Paths.NodeDir())
	if err != nil {
		return nil, err
	}
	reply, err := d.sshFiles(*cmp.Or(id, &identity.Identity{}), d.audit).PreviewLeave(ctx)
	reply.Account = d.findSharedAccount()
	return reply, err
}

func (d *Daemon) findSharedAccount() string {
	account, _ := d.sshd.Account() // leaving reports the error
	return nameSharedAccount(account)
}

// leaveAgain serves a machine that is in no cluster. It may still have keys of administrators.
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
	defer d.shutDown()()
	if err := d.destroyKeys(ctx); err != nil {
		return reply, err
	}
	if id != nil {
		reply, err = d.sshFiles(*id, d.audit).Leave(ctx, deleteAdminKeys)
	} else if deleteAdminKeys {
		reply, _, err = d.sshFiles(identity.Identity{}, d.audit).DeleteKept(ctx)
	}
	if err != nil {
		return reply, fmt.Errorf("take the cluster out of SSH's files: %w", err)
	}
	if err := masterip.Release(d.cfg.Kernel, d.file(addressNote)); err != nil {
		return reply, err
	}
	if err := (ssconf.Dir{Path: d.cfg.Paths.SSConf}).Remove(); err != nil {
		return reply, err
	}
	return reply, d.entry.Erase()
}

// destroyKeys destroys the keys of this node's role, and what its services got by grants.
func (d *Daemon) destroyKeys(ctx context.Context) error {
	if err := d.masterd.Forget(ctx); err != nil {
		return err
	}
	if err := d.destroyRoleKeys(ctx); err != nil {
		return err
	}
	return d.dropGrants()
}

func (d *Daemon) destroyRoleKeys(ctx context.Context) error {
	reply, err := rolekeys.DestroyAll(ctx, d.keys, d.masterd)
	if err == nil && len(reply.Problems) > 0 {
		err = fmt.Errorf("destroy keys: %q", reply.Problems)
	}
	return err
}

// readStatus returns the membership of this node, and its problems.
func (d *Daemon) readStatus(ctx context.Context) (rpc.LocalStatusReply, error) {
	d.mu.Lock()
	m, problem, phase := d.member, d.problem, d.phase
	d.mu.Unlock()
	var s rpc.LocalStatusReply
	if problem != nil {
		s.Problem = problem.Error()
	}
	id, err := identity.Read(d.cfg.Paths.NodeDir())
	switch {
	case err != nil:
		return s, err
	case id != nil:
		s.State, s.Cluster, s.Node, s.Name = "member", id.Cluster, id.Node, id.Name
	case phase != "":
		s.State = phase
	default:
		state, interrupted := d.entry.Interrupted()
		s.State, s.Problem = cmp.Or(state, "none"), cmp.Or(interrupted, s.Problem)
	}
	if m != nil && id != nil {
		m.status(&s)
	}
	if err := d.needsUpgrade(ctx); err != nil && id != nil {
		s.State, s.NeedsUpgrade, s.Problem = "member", true, err.Error()
	}
	return s, nil
}

func (m *member) status(s *rpc.LocalStatusReply) {
	v := m.keeper.View()
	s.Name, s.Version, s.Fresh, s.Role = m.name(), v.At(), m.keeper.Fresh(), cluster.RoleRegular.String()
	if err := m.keeper.Damage(); err != nil {
		s.Problem = err.Error() + "; " + howToTrust
	}
	if v.Map == nil {
		return
	}
	s.Hash, s.MasterdLocked = v.Map.Hash, m.masterdLocked()
	if c := v.Map.Candidate(v.Map.Master); c != nil {
		s.Master, s.MasterAddress = c.Name, c.Addresses[0]
	}
	if n := m.self(); n != nil {
		s.Role = n.Flags.Role(v.Map.Master == n.UUID).String()
	}
	switch {
	case m.feed.Removed():
		s.State, s.Problem = "removed", "the cluster no longer lists this node: run noded leave --yes, and noded join - with a new join token to come back"
	case m.masterdLocked(): // if all candidates are, nothing else helps
		s.Problem = fmt.Sprintf("this master candidate is locked: on your workstation, run gnt-cluster unlock %s --identity FILE", s.Name)
	case !s.Fresh && m.certs.Lapsed() != "":
		s.Problem = m.certs.Lapsed()
	case !s.Fresh && m.mayNeedTrust():
		s.Problem = m.describeStaleMap() + "; if more than 30 days have passed and the voters changed meanwhile, " + howToTrust
	case m.feed.Undecided() != nil:
		e := m.feed.Undecided()
		s.Problem = e.Message + "; " + e.Hint
	case m.unheard() != "":
		s.Problem = m.unheard()
	case !s.Fresh:
		s.Problem = m.describeStaleMap()
	}
	if s.State == "member" && !s.Fresh && !s.MasterdLocked && locks(v) {
		s.Problem += "; if the master candidates were rebooted, somebody must unlock them first: gnt-cluster unlock"
	}
}

// readClusterName returns the name in the roster, or "" if there is none.
func readClusterName(v *candmap.View) cluster.Name {
	if v.Roster == nil || v.Roster.Settings() == nil {
		return ""
	}
	return v.Roster.Settings().Name
}

// locks reports whether the master candidates lock their data.
func locks(v *candmap.View) bool {
	if v.Roster == nil || v.Roster.Settings() == nil {
		return false
	}
	l := v.Roster.Settings().Lock
	return l != nil && l.On
}

const howToTrust = "compare the hash that gnt-cluster map shows on the master, and run noded trust HASH"
