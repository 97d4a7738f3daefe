package release

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// returnKeysToSite is used if the administrators distribute root's keys with their own tools. It
// restores the authorized_keys lines that "rolekey ganeti adopt" removed, and then tests the logins. It
// generates no key and changes none of Ganeti's files.
//
// Failed logins are added to r.open. If any login fails, Rolekey's keys and pinned host keys stay in
// place.
func (r *run) returnKeysToSite(ctx context.Context) error {
	r.printRegainedAccess()
	if err := r.changeNodes(ctx, r.listReached(), func(_ ganeti.Node, m ganeti.Machine) error { return m.RestoreRetired(ctx) }); err != nil {
		return err
	}

	failed, err := r.tryLogins(ctx, ganeti.SiteKeys)
	if err != nil {
		return err
	}

	cfg, err := r.readConfig(ctx)
	if err != nil {
		return err
	}

	r.addFailedLogins(failed)
	if !slices.Equal(cfg.Nodes, r.cfg.Nodes) {
		r.addOpen("", "", "Ganeti's nodes or roles have changed during the proof")
	}

	r.keysReturned = len(r.open) == 0
	if r.keysReturned {
		r.Print("Proved %d logins with the site's keys alone; Ganeti's modify_ssh_setup stays false", len(failed)*len(r.listReached()))
	} else {
		r.Print("Rolekey's keys and pins stay until all logins work without them")
	}
	return nil
}

// previewSite is the dry run of returnKeysToSite: it predicts which logins would fail. Real logins can
// test only the host keys, because the site's authorized_keys lines are not restored yet. wouldAdmit
// predicts the rest.
func (r *run) previewSite(ctx context.Context) error {
	r.printRegainedAccess()
	r.Print("Would put the retired lines back, and prove all logins with the site's keys alone")
	r.Print("Would make no key, and leave Ganeti's known_hosts and its modify_ssh_setup (false) as they are")

	failed, err := r.tryLogins(ctx, ganeti.AnyKeys)
	if err != nil {
		return err
	}

	for from := range failed {
		failed[from] = slices.DeleteFunc(failed[from], func(f ganeti.LoginFailure) bool { return !f.UnknownHost })
		for _, to := range r.listReached() {
			if !r.wouldAdmit(ctx, from, to.Name) {
				failed[from] = append(failed[from], ganeti.LoginFailure{To: to.Name, Reason: "no line has such a key"})
			}
		}
	}

	r.addFailedLogins(failed)
	return ctx.Err()
}

// wouldAdmit predicts whether root on the first node could log in to the second node with one of root's
// default SSH keys. It assumes that the authorized_keys lines removed by "rolekey ganeti adopt" have
// been restored.
func (r *run) wouldAdmit(ctx context.Context, from, to cluster.Name) bool {
	var keys []cluster.SSHKey
	for _, id := range r.facts[from].Identities {
		if slices.ContainsFunc(slices.Concat(r.facts[to].ListKeyLines(), r.facts[to].Retired), id.IsAdmittedBy) {
			return true
		}
		keys = append(keys, id.Key)
	}
	// Ignore the error: if sshd does not answer, the result of the file check above stands.
	answers, _ := r.machines[to].AskSSHD(ctx, keys)
	return slices.Contains(slices.Collect(maps.Values(answers)), true)
}

// addFailedLogins records the failed logins in r.open, grouped by node. Each entry tells the
// administrator which key to add.
func (r *run) addFailedLogins(failed map[cluster.Name][]ganeti.LoginFailure) {
	for _, n := range r.listReachedCandidates() {
		if len(r.facts[n.Name].Identities) == 0 {
			r.addOpen(n.Name, "give it the private key that the site's other candidates have, "+
				"or a key of its own that all nodes authorize", "is a candidate, and root has no key but Rolekey's")
			delete(failed, n.Name)
		}
	}

	for _, to := range r.listReached() {
		if from, _ := selectFailures(failed, to.Name, true); len(from) > 0 {
			r.addOpen(to.Name,
				fmt.Sprintf("give it the host key that the other nodes share; "+
					"or add its key under the name %s to /var/lib/ganeti/known_hosts here, "+
					"and run gnt-cluster redist-conf", r.cfg.Name), "its host key is not in Ganeti's known_hosts on %s", ganeti.JoinFirst(from))
		}

		if from, reason := selectFailures(failed, to.Name, false); len(from) > 0 {
			r.addOpen(to.Name, fmt.Sprintf("authorize %s there, for example in %s", r.nameKeys(from), r.facts[to.Name].NameSiteFile()),
				"does not admit %s with the site's keys: %s", ganeti.JoinFirst(from), reason)
		}
	}
}

// selectFailures returns the candidates that failed to log in to the given node, and the reason for one
// of the failures. If unknownHost is true, it considers only logins in which ssh rejected the host key;
// otherwise it considers only the other failures.
func selectFailures(failed map[cluster.Name][]ganeti.LoginFailure, to cluster.Name, unknownHost bool) (from []cluster.Name, reason string) {
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		for _, f := range failed[name] {
			if f.To == to && f.UnknownHost == unknownHost {
				from = append(from, name)
				reason = f.Reason
			}
		}
	}
	return from, reason
}

// nameKeys returns a human-readable list with the first of root's SSH keys on each of nodes. A key that
// several nodes share is listed once.
func (r *run) nameKeys(nodes []cluster.Name) string {
	var names []string
	seen := map[string]bool{}
	for _, name := range nodes {
		if id := r.facts[name].Identities[0]; !seen[id.Key.Fingerprint()] {
			names = append(names, fmt.Sprintf("%s (%s on %s)", id.Key.Fingerprint(), id.File, name))
			seen[id.Key.Fingerprint()] = true
		}
	}
	return ganeti.JoinFirst(names)
}

// printRegainedAccess warns about the effect of restoring the authorized_keys lines that "rolekey
// ganeti adopt" removed. It lists each node that regains root access without being a Rolekey candidate.
// It also lists each restored key whose holder is unknown.
func (r *run) printRegainedAccess() {
	opens := map[string][]cluster.Name{}
	isHeld := map[string]bool{}
	for _, n := range r.listReached() {
		for _, key := range ganeti.ListFingerprints(r.facts[n.Name].Retired) {
			opens[key] = append(opens[key], n.Name)
		}
	}

	for _, n := range r.cfg.Nodes {
		var others []cluster.Name
		keys := slices.Clone(r.facts[n.Name].OwnKeys)
		for _, id := range r.facts[n.Name].Identities {
			keys = append(keys, id.Key.Fingerprint())
		}

		for _, key := range keys {
			others = append(others, opens[key]...)
			isHeld[key] = true
		}
		others = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(others))), func(name cluster.Name) bool { return name == n.Name })

		switch role := r.findRecord(n.Name); {
		case r.missing[n.Name] != nil && len(opens) > 0:
			r.Print("Warning: %s does not answer, and regains root access if it has one of the retired keys", n.Name)
		case len(others) > 0 && (!n.Candidate || role.Held || role.Role != cluster.GanetiCandidate):
			r.Print("Warning: %s regains root access to %s by the retired lines, whatever its role", n.Name, ganeti.JoinFirst(others))
		}
	}

	for _, key := range slices.Sorted(maps.Keys(opens)) {
		if !isHeld[key] {
			r.Print("Warning: whoever has the retired key %s regains root access to %s; no node that answers has it", key, ganeti.JoinFirst(opens[key]))
		}
	}

	if len(opens) > 0 {
		r.Print("A machine that has left the cluster regains its access, too, if it has kept a retired key")
	}
}
