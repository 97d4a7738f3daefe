package release

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// maxRounds is the maximum number of attempts to restore Ganeti's SSH keys. An attempt must be repeated
// if Ganeti's nodes or roles have changed in the meantime.
const maxRounds = 5

// maxFailuresShown is the maximum number of failed logins that an error message lists.
const maxFailuresShown = 20

// returnKeys makes Ganeti's ssh work without Rolekey.
func (r *run) returnKeys(ctx context.Context) error {
	r.printManager()
	if err := r.storeManager(ctx); err != nil {
		return err
	}
	if r.returnsToSite() {
		return r.returnKeysToSite(ctx)
	}
	return r.returnKeysToGaneti(ctx)
}

// returnKeysToGaneti reinstalls Ganeti's own SSH keys and turns on modify_ssh_setup, so that Ganeti
// manages them again. While that flag is off, Ganeti does not update the keys when a role changes. The
// work is therefore repeated unless the roles are the same before and after the flag is set.
func (r *run) returnKeysToGaneti(ctx context.Context) error {
	for range maxRounds {
		if err := r.runRound(ctx); err != nil {
			return err
		}

		cfg, err := r.readConfig(ctx)
		if err != nil {
			return err
		}
		if cfg.ModifySSHSetup && slices.Equal(cfg.Nodes, r.cfg.Nodes) {
			r.keysReturned = true
			r.Print("Ganeti manages its SSH keys again (modify_ssh_setup is true)")
			return nil
		}

		r.Print("Ganeti's configuration has changed meanwhile; giving the keys back once more")
	}

	return cluster.Errorf(cluster.CodeConflict, "Ganeti's nodes or roles changed in each of %d attempts, so its keys may not match them", maxRounds).
		WithHint("run the command again when no job of Ganeti changes nodes")
}

func (r *run) runRound(ctx context.Context) error {
	if err := r.inspectNodes(ctx); err != nil {
		return err
	}
	if err := r.checkClusters(); err != nil {
		return err
	}

	if err := r.restoreKeys(ctx); err != nil {
		return err
	}
	if err := r.proveLogins(ctx); err != nil {
		return err
	}

	return r.setFlag(ctx)
}

func (r *run) restoreKeys(ctx context.Context) error {
	plan, err := r.collectKeys(ctx)
	if err != nil {
		return err
	}

	if err := r.removeUnwanted(ctx, plan); err != nil {
		return err
	}

	// Update the master before the other nodes. Then, if the run is interrupted, the master's
	// ganeti_pub_keys lists every key that has been authorized on any node.
	for _, isMaster := range []bool{true, false} {
		nodes := selectNodes(r.listReached(), func(n ganeti.Node) bool { return (n.Name == r.Self) == isMaster })
		err := r.changeNodes(ctx, nodes, func(n ganeti.Node, m ganeti.Machine) error {
			files := plan.buildRestoration(n.Name)
			files.MasterHosts = r.facts[r.Self].KnownHosts
			return m.RestoreKeys(ctx, files)
		})
		if err != nil {
			return err
		}
	}

	r.Print("Gave Ganeti's keys back on %d of %d nodes", len(r.listReached()), len(r.cfg.Nodes))
	return nil
}

// collectKeys tells each reachable node to generate any SSH keys that it lacks, and builds the
// distribution plan from their public keys. Private keys never leave their node.
func (r *run) collectKeys(ctx context.Context) (keyPlan, error) {
	present, err := collectAnswers(ctx, r, r.listReached(), func(_ ganeti.Node, m ganeti.Machine) (nodeKeys, error) {
		own, err := m.EnsureKeys(ctx, r.cfg.SSHKeyType, r.cfg.SSHKeyBits)
		if err != nil {
			return nodeKeys{}, err
		}
		return parseOwnKeys(own)
	})
	if err != nil {
		return keyPlan{}, err
	}
	return planKeys(r.cfg, present, r.facts[r.Self].Listed)
}

// removeUnwanted removes from each node's authorized_keys the Ganeti keys that plan does not allow
// there. It must run before ganeti_pub_keys is rewritten on any node, because that file may be the only
// evidence that a key is Ganeti's.
func (r *run) removeUnwanted(ctx context.Context, plan keyPlan) error {
	known := ganeti.CollectKeys(r.cfg, r.facts)
	unwanted := map[cluster.Name][]ganeti.KeyLine{}
	for _, n := range r.listReached() {
		unwanted[n.Name] = plan.listUnwanted(n.Name, r.facts[n.Name].Authorized, known)
		for _, line := range unwanted[n.Name] {
			r.Print("%s: retiring %s (%s), which is not the key of a candidate", n.Name, line.Fingerprint, line.Comment)
		}
	}
	nodes := selectNodes(r.listReached(), func(n ganeti.Node) bool { return len(unwanted[n.Name]) > 0 })
	return r.changeNodes(ctx, nodes, func(n ganeti.Node, m ganeti.Machine) error {
		return m.RetireKeys(ctx, ganeti.ListFingerprints(unwanted[n.Name]))
	})
}

// proveLogins logs in from each candidate to each node with Ganeti's keys alone.
func (r *run) proveLogins(ctx context.Context) error {
	nodes, candidates := r.listReached(), r.listReachedCandidates()
	failed, err := r.tryLogins(ctx, ganeti.GanetiKeys)
	if err := cmp.Or(err, explainFailures(candidates, failed)); err != nil {
		return err
	}
	r.Print("Proved %d logins with Ganeti's keys alone", len(failed)*len(nodes))
	return nil
}

// tryLogins tests the SSH login from each reachable candidate to each reachable node, using only the
// given kind of keys. It returns the failed logins, indexed by candidate.
func (r *run) tryLogins(ctx context.Context, with ganeti.KeyOwner) (map[cluster.Name][]ganeti.LoginFailure, error) {
	nodes := r.listReached()
	return collectAnswers(ctx, r, r.listReachedCandidates(), func(_ ganeti.Node, m ganeti.Machine) ([]ganeti.LoginFailure, error) {
		return m.ProveLogins(ctx, with, nodes)
	})
}

func explainFailures(candidates []ganeti.Node, failed map[cluster.Name][]ganeti.LoginFailure) error {
	var lines []string
	for _, from := range candidates {
		for _, f := range failed[from.Name] {
			lines = append(lines, fmt.Sprintf("  %s to %s: %q", from.Name, f.To, f.Reason))
		}
	}
	if len(lines) == 0 {
		return nil
	}

	return cluster.Errorf(cluster.CodeUnavailable, "logins that fail with Ganeti's keys: %d\n%s",
		len(lines), strings.Join(lines[:min(len(lines), maxFailuresShown)], "\n")).
		WithHint("nothing of Rolekey's was turned off, but Ganeti's keys are authorized, and a demotion may leave them so; " +
			"each sshd must offer its RSA host key and accept keys of Ganeti's type; " +
			"correct the cause and run the command again, or go back with rolekey ganeti adopt")
}

// setFlag turns on Ganeti's modify_ssh_setup. It releases Env.Lock during the call, because setting the
// flag waits for Ganeti's running jobs, and the hooks of those jobs wait for that lock.
func (r *run) setFlag(ctx context.Context) error {
	r.dropLock()
	if err := r.Local.SetModifySSHSetup(ctx, true); err != nil {
		return fmt.Errorf("set Ganeti's modify_ssh_setup: %w", err)
	}
	return r.takeLock(ctx)
}
