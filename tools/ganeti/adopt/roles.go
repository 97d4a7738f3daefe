package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/task"
)

func (s *snapshot) isCandidate(name cluster.Name) bool {
	member, _ := s.findMember(name)
	return member.MasterCandidate || (!s.hasCluster() && name == s.self)
}

func (s *snapshot) describeRoles() string {
	up := s.selectNodes(func(n node) bool { return n.Candidate && !s.isCandidate(n.Name) && !s.isHeld(n.Name) })
	down := s.selectNodes(func(n node) bool { return !n.Candidate && s.isCandidate(n.Name) })
	changes := slices.DeleteFunc([]string{describeFor("promote %s", up), describeFor("demote %s", down)}, func(s string) bool { return s == "" })
	return describeIf(len(changes) > 0, "Copy Ganeti's roles: %s", strings.Join(changes, "; "))
}

// copyRoles copies the node roles from Ganeti to Rolekey. It retries while roles still differ, because
// a node that has just joined may not yet answer and so cannot be promoted.
func (r *run) copyRoles(ctx context.Context) error {
	attempt := 0
	return task.Retry(ctx, r.Backoff, func() (bool, error) {
		attempt++
		err := r.copyRolesOnce(ctx)
		return r.describeRoles() == "" || !r.state.Info.Rolekey.RAPIMayPromote || attempt == maxAttempts, err
	})
}

func (r *run) copyRolesOnce(ctx context.Context) (err error) {
	if err := r.checkUnchanged(ctx); err != nil {
		return err
	}
	if r.openRoles, err = r.Master.CopyRoles(ctx, r.cfg); err != nil {
		// If Ganeti's roles have changed, start over instead of failing: a hook may have stored the
		// newer roles first.
		return cmp.Or(r.checkUnchanged(ctx), fmt.Errorf("copy Ganeti's roles: %w", err))
	}
	return r.refreshState(ctx)
}

// describeConfirmation returns the description of the adoption step that approves Ganeti's master
// candidates as recipients of grants. It returns "" if the step is skipped.
//
// A candidate whose role was copied from Ganeti normally needs the administrator's separate
// confirmation. Here the decision to adopt the cluster serves as that confirmation. The step is skipped
// if any grants are already defined, because the candidates would receive those grants without the
// administrator's review. It is also skipped once an adoption has set up this machine or has taken over
// the SSH keys.
func (s *snapshot) describeConfirmation() string {
	return describeIf(s.state.Grants.Text == "" && s.findNode(s.self).facts.Installed == "" && !s.hasTakenOver(), "Confirm these candidates for later grants")
}

func (r *run) confirmCandidates(ctx context.Context) error {
	args := []string{"cluster", "grants", "confirm", string(r.Self)}
	for _, n := range r.approved {
		if n.Name != r.Self && r.isCandidate(n.Name) {
			args = append(args, string(n.Name))
		}
	}
	_, err := r.runOnMaster(ctx, nil, args...)
	return err
}

// checkUnchanged returns errNextPass, which makes Apply start over, if Ganeti's nodes, their roles or
// modify_ssh_setup have changed since the clusters were inspected.
func (r *run) checkUnchanged(ctx context.Context) error {
	cfg, err := r.readConfig(ctx)
	if err == nil && (!slices.Equal(cfg.Nodes, r.cfg.Nodes) || cfg.ModifySSHSetup != r.cfg.ModifySSHSetup) {
		return errNextPass
	}
	if err == nil {
		r.cfg.Serial = cfg.Serial
	}
	return err
}
