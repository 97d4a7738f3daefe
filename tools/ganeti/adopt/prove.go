package adopt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/tools/ganeti"
)

func (s *snapshot) describeProof() string {
	return describeIf(!s.hasTakenOver() || len(s.listOutsiders()) > 0,
		"Pin each node's own host key, and prove each candidate's login to each node with Rolekey's keys alone")
}

// listProvers returns the nodes that must be able to log in to all nodes: Ganeti's master candidates.
//
// There is one exception once Rolekey manages root's SSH keys. A node that the administrator has
// demoted in Rolekey is meant to have no access, and is left out.
func (s *snapshot) listProvers() []node {
	return s.selectNodes(func(n node) bool { return n.Candidate && !(s.hasTakenOver() && s.isHeld(n.Name)) })
}

// checkCandidates returns an error if one of Ganeti's master candidates that needs SSH access has not
// been promoted in Rolekey.
func (r *run) checkCandidates(ctx context.Context) error {
	var problems []Problem
	for _, n := range r.listProvers() {
		if !r.isCandidate(n.Name) {
			problems = append(problems, explainUnpromoted(n.Name, strings.Join(r.openRoles, "; ")))
		}
	}

	if len(problems) == 0 {
		return nil
	}
	if err := r.checkUnchanged(ctx); err != nil {
		return err
	}
	return &RefusedError{Problems: problems}
}

func explainUnpromoted(name cluster.Name, why string) Problem {
	return Problem{
		name, strings.TrimSuffix("it is a candidate in Ganeti, but Rolekey does not promote it, so it would have no key: "+why, ": "),
		fmt.Sprintf("if you trust it, on Rolekey's master: rolekey node modify --master-capable=yes %s; "+
			"then: rolekey node promote %[1]s; or demote it in Ganeti", name),
	}
}

// proveLogins pins the host keys and tests, with retries, that Ganeti's master candidates can log in to
// every node with Rolekey's keys. It returns nil only if all these logins have worked.
func (r *run) proveLogins(ctx context.Context) error {
	if err := r.checkCandidates(ctx); err != nil {
		return err
	}

	var failures []Problem
	attempt := 0
	err := task.Retry(ctx, r.Backoff, func() (bool, error) {
		attempt++
		failures = r.attemptProof(ctx, attempt)
		if len(failures) == 0 {
			return true, nil
		}
		return attempt == maxAttempts, r.checkUnchanged(ctx)
	})
	if err != nil || len(failures) == 0 {
		return err
	}

	return &RefusedError{Problems: failures, Cleanup: r.removePins(ctx)}
}

// attemptProof makes one attempt to pin the host keys and to test the SSH logins between nodes. It
// returns the failures. A retry rewrites the pinned host keys on all nodes, because a node may not have
// received all host keys before the previous attempt.
func (s *snapshot) attemptProof(ctx context.Context, attempt int) []Problem {
	unpinned := s.listUninstalled()
	if attempt > 1 || len(s.listOutsiders()) > 0 {
		unpinned = s.nodes
	}
	if err := visitNodes(unpinned, func(n node) error { return n.machine.PinHostKeys(ctx) }); err != nil {
		return []Problem{{"", "the host keys could not be pinned: " + err.Error(), "see rolekey cluster verify"}}
	}
	return s.tryLogins(ctx, ganeti.RolekeyKeys, s.listProvers())
}

// tryLogins tests that each of the given nodes can log in to every Ganeti node with the given kind of
// SSH keys. It returns a problem for each failure.
func (s *snapshot) tryLogins(ctx context.Context, with ganeti.KeyOwner, from []node) []Problem {
	remedy := map[ganeti.KeyOwner]string{
		ganeti.RolekeyKeys: "see rolekey cluster verify --all-pairs, and rolekey noded check on both nodes",
		ganeti.GanetiKeys:  "Ganeti depends on Rolekey's keys, so adopt it without --people-only",
		ganeti.SiteKeys:    "a release needs the login from each candidate to each node with the site's keys; distribute them, or adopt with --people-only",
	}[with]

	found := make([][]Problem, len(from))
	task.ForEach(from, maxParallel, func(i int, n node) {
		failures, err := n.machine.ProveLogins(ctx, with, s.cfg.Nodes)
		if err != nil {
			found[i] = []Problem{{n.Name, "its logins could not be tried: " + err.Error(), remedy}}
		}
		for _, f := range failures {
			found[i] = append(found[i], Problem{n.Name, fmt.Sprintf("it cannot log in to %s with %s keys: %s", f.To, with.NameOwner(), f.Reason), remedy})
		}
	})
	return slices.Concat(found...)
}

// removePins removes the pinned host keys from ssh's configuration after a failed login test. A wrongly
// pinned key may have caused the failure, and would also break Ganeti's own logins. This machine is
// handled first, because its ssh configuration is used to reach the other nodes.
//
// removePins does nothing if an earlier login test has succeeded, since the adoption may already have
// removed Ganeti's keys.
func (r *run) removePins(ctx context.Context) error {
	if r.isProved() {
		return nil
	}
	remove := func(n node) error {
		if err := n.machine.Uninstall(ctx); err != nil || n.facts.Installed == "" {
			return err
		}
		return n.machine.Install(ctx, n.facts.Installed)
	}
	return errors.Join(remove(r.findNode(r.Self)), visitNodes(r.selectNodes(func(n node) bool { return n.Name != r.Self }), remove))
}
