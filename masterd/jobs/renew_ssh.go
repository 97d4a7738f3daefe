package jobs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/sshkeys"
)

// stepSSHKeys is the job step that replaces the candidates' SSH keys if they do not match the cluster
// parameters, and removes the keys that the job has marked for retirement.
const stepSSHKeys roles.StepKind = "ssh-roll"

// SSHRotation replaces the candidates' SSH keys in three phases: the nodes create new keys, the map
// lists both old and new keys, and finally the map lists only the new keys. Each change of the listed
// keys takes one raft log entry and one map.
//
// Each phase is computed from the replicated state and the nodes' answers, and a node that is asked
// again gives the same answer. An interrupted rotation is therefore resumed by starting it again.
type SSHRotation struct {
	*engine.Run
	left   *checkpoint
	old    []cluster.SSHKey // the keys to remove
	shared *cluster.SSHKey  // the new key that all candidates share; nil if they share no key
	fresh  map[cluster.NodeID]cluster.SSHKey
	missed map[cluster.NodeID]error
}

// Timeouts for the candidates to create their new keys. RSA keys take much longer to generate.
const (
	prepareTimeout    = 10 * time.Second
	prepareTimeoutRSA = time.Minute
)

func rotateSSHKeys(ctx context.Context, r *engine.Run, left *checkpoint) error {
	s := r.State()

	g := &SSHRotation{
		Run:    r,
		left:   left,
		old:    append(left.listRetired(s), listKnownShared(r, left)...),
		fresh:  map[cluster.NodeID]cluster.SSHKey{},
		missed: map[cluster.NodeID]error{},
	}

	if s.Params.SSHSetup {
		if err := g.prepareKeys(ctx); err != nil {
			return fmt.Errorf("the SSH keys of the master candidates are not replaced yet%s: %w", g.describeRetry(), err)
		}
	}

	for _, phase := range []func(context.Context) error{g.listBothKeys, g.retireKeys, g.forgetSharedKeys} {
		if g.mayRollBack() {
			return g.rollBack(ctx)
		}
		if err := phase(ctx); err != nil {
			return fmt.Errorf("the SSH keys of the master candidates are not all replaced yet, and the master tries again: %w", err)
		}
	}

	g.reportResult()
	return nil
}

// describeRetry returns the part of an error message that says who will retry after the creation of SSH
// keys has failed. The administrator has to repeat an explicit renewal: the state does not record the
// request, so the master cannot retry it.
func (g *SSHRotation) describeRetry() string {
	if g.left.Renew != nil {
		return "; repeat gnt-cluster renew-crypto"
	}
	return ", and the master tries again"
}

// prepareKeys asks each candidate to create its new SSH key, or sends it the shared one. Candidates
// that fail are recorded in g.missed and skipped. A failure on the master is returned as an error,
// because the master must still be able to log in once the old key is gone.
func (g *SSHRotation) prepareKeys(ctx context.Context) error {
	s := g.State()
	if s.Params.SSHKeyMode == cluster.KeyShared {
		if err := g.chooseShared(ctx); err != nil {
			return err
		}
		s = g.State()
	}

	limit := prepareTimeout
	if s.Params.SSHKeyType == "rsa" {
		limit = prepareTimeoutRSA
	}
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	for _, a := range task.Collect(s.Candidates(), task.Unlimited, func(n *state.Node) (cluster.SSHKey, error) { return g.askKey(bounded, s, n) }) {
		if a.Err != nil {
			g.missed[a.Item.UUID] = a.Err
		} else {
			g.fresh[a.Item.UUID] = a.Value
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	g.dropCopies(s)
	return g.missed[s.Master]
}

// chooseShared sets g.shared to the SSH key that the candidates will share. It reuses the newest stored
// key if that is suitable, and otherwise generates one. A new key is committed to the state before any
// node receives it.
func (g *SSHRotation) chooseShared(ctx context.Context) error {
	s := g.State()
	spec := s.Params.SSH().KeySpec()
	if len(s.Shared) > 0 {
		k := s.Shared[len(s.Shared)-1].Public
		if sshkeys.IsOf(k, spec) && !roles.HasSSHKey(g.old, k) {
			g.shared = &k
			return nil
		}
	}

	key, err := NewSharedKey(spec)
	if err != nil {
		return err
	}

	keep := s.Shared[max(0, len(s.Shared)-1):]
	next := append(keep[:len(keep):len(keep)], key)
	if _, err := g.CommitPhase(ctx, state.KindSharedKeys, func(u *state.JobUpdate) any { return state.SharedKeysChange{Keys: next, Job: u} }); err != nil {
		return err
	}
	g.shared = &key.Public
	return nil
}

// askKey asks candidate n to create its new SSH key, or sends it the shared one. It returns the public
// key.
func (g *SSHRotation) askKey(ctx context.Context, s *state.State, n *state.Node) (key cluster.SSHKey, err error) {
	req := KeyRequest(s, n, n.Certs.Candidate)
	req.SSHKey = makeSSHOrder(s, g.shared, g.listAvoided(n))
	keys, err := AskKeys(ctx, withRetry(g.Master, engine.IsNotReady), s, n, req)
	if err == nil {
		err = checkSSH(n, req.SSHKey, keys.SSH)
	}
	if err == nil {
		err = ProvedKeys(ctx, g.Master, s, n)
	}
	if err != nil {
		return key, err
	}

	if g.left.Renew != nil && slices.Contains(g.left.Renew.SSH, digestBlob(keys.SSH[0])) {
		return key, fmt.Errorf("node %s answers with the SSH key that it had before", n.Name)
	}
	return keys.SSH[0], nil
}

// listAvoided returns the SSH keys that node n must give up because they are being retired.
func (g *SSHRotation) listAvoided(n *state.Node) []cluster.SSHKey {
	if g.left.Renew == nil {
		return g.old
	}
	return slices.DeleteFunc(slices.Clone(n.Keys.SSH), func(k cluster.SSHKey) bool { return !roles.HasSSHKey(g.old, k) })
}

// dropCopies discards each new SSH key that already belongs to another node or to a person, because a
// map must not list a key for two owners. The node that submitted the duplicate is recorded in
// g.missed, so that the rotation can continue for the other nodes.
func (g *SSHRotation) dropCopies(s *state.State) {
	if g.shared != nil {
		return
	}

	owners := map[string]string{}
	own := func(owner string, keys []cluster.SSHKey) {
		for _, k := range keys {
			owners[string(k.Blob)] = owner
		}
	}
	for _, a := range s.Admins {
		own("administrator "+a.Name, a.SSH)
	}
	for _, n := range s.Candidates() {
		own("node "+string(n.Name), n.Keys.SSH)
	}

	for _, n := range s.Candidates() {
		k, ok := g.fresh[n.UUID]
		name := "node " + string(n.Name)
		if owner, taken := owners[string(k.Blob)]; ok && taken && owner != name {
			g.missed[n.UUID] = fmt.Errorf("it claims the SSH key %s of %s", sshkeys.Fingerprint(k), owner)
			delete(g.fresh, n.UUID)
		} else if ok {
			own(name, []cluster.SSHKey{k})
		}
	}
}

// listBothKeys commits one map that lists the new SSH keys alongside the old ones. Unless g.left.Now is
// set, it then waits for logins that may still use the old keys.
func (g *SSHRotation) listBothKeys(ctx context.Context) error {
	propagation, err := g.commitKeys(ctx, g.selectBoth)
	if isRefused(err) { // retry once, because the state may have changed concurrently
		propagation, err = g.commitKeys(ctx, g.selectBoth)
	}
	if isRefused(err) {
		// An interrupted rotation has left keys that cannot all be listed in one map. Skip this phase;
		// retireKeys removes them.
		return nil
	}
	if err != nil || g.left.Now || !g.hasOldKeys() {
		return err
	}
	return g.holdOldKeys(ctx, propagation)
}

// hasOldKeys reports whether the map lists keys that will be removed.
func (g *SSHRotation) hasOldKeys() bool {
	s := g.State()
	return s.Params.SSHSetup && slices.ContainsFunc(s.Candidates(), func(n *state.Node) bool {
		return len(roles.WithoutSSHKeys(n.Keys.SSH, g.selectFinal(s, n))) > 0
	})
}

func isRefused(err error) bool {
	c := cluster.CodeOf(err)
	return c == cluster.CodeConflict || c == cluster.CodeBadFormat
}

// retireKeys commits a map that lists only the new SSH keys. It warns about unreachable nodes, which
// may still accept only the old keys.
func (g *SSHRotation) retireKeys(ctx context.Context) error {
	old := g.hasOldKeys()
	propagation, err := g.commitKeys(ctx, g.selectFinal)
	if err != nil || !old || g.State().Params.SSHReach == cluster.ReachNone {
		return err
	}
	for _, u := range propagation.Unreachable {
		g.ReportWarning("only-old-ssh-keys", finding.AboutNode(u.Node, ""), "may accept none but the SSH keys that were replaced",
			finding.GiveAdvice("log in to it with a key of your own").WithCondition("until its node daemon answers"))
	}
	return nil
}

// commitKeys calls the given function to choose each candidate's SSH keys, and commits all changes in a
// single new map. It commits nothing if all keys stay the same.
func (g *SSHRotation) commitKeys(ctx context.Context, want func(*state.State, *state.Node) []cluster.SSHKey) (engine.Propagation, error) {
	s := g.State()
	var body state.SSHKeysChange
	for _, n := range s.Candidates() {
		next := want(s, n)
		old := n.Keys.SSH
		if slices.EqualFunc(next, old, cluster.SSHKey.Equal) {
			continue
		}

		lost := len(next) > 0 && len(old) > 0 && len(roles.WithoutSSHKeys(next, old)) == len(next)
		body.Lists = append(body.Lists, state.NodeSSHKeys{Node: n.UUID, SSH: next, Lost: lost})
	}

	if len(body.Lists) == 0 {
		return engine.Propagation{}, nil
	}
	return g.CommitPhase(ctx, state.KindSSHKeys, func(u *state.JobUpdate) any { body.Job = u; return body })
}

// findNewKey returns the SSH key that candidate n will have after the rotation, or false if n has no
// new key. A shared key applies to all candidates, including those that have not received it yet.
func (g *SSHRotation) findNewKey(n *state.Node) (cluster.SSHKey, bool) {
	if g.shared != nil {
		return *g.shared, true
	}
	k, ok := g.fresh[n.UUID]
	return k, ok
}

// selectBoth returns the SSH keys to list for candidate n while both old and new keys are accepted. If
// n already has two keys, one must make room for the new key. A shared key is kept, so that it stays
// listed for all candidates.
func (g *SSHRotation) selectBoth(s *state.State, n *state.Node) []cluster.SSHKey {
	old := n.Keys.SSH
	key, ok := g.findNewKey(n)
	switch {
	case !ok || roles.HasSSHKey(old, key):
		return old
	case len(old) < 2:
		return append(old[:len(old):len(old)], key)
	case roles.HasSSHKey(roles.SharedSSHKeys(s), old[0]):
		return []cluster.SSHKey{old[0], key}
	}
	return []cluster.SSHKey{old[1], key}
}

// selectFinal returns the SSH keys to list for candidate n at the end of the rotation. A node without a
// new key keeps its old key, unless that key is shared or is being retired.
func (g *SSHRotation) selectFinal(s *state.State, n *state.Node) []cluster.SSHKey {
	if !s.Params.SSHSetup {
		return []cluster.SSHKey{}
	}
	if key, ok := g.findNewKey(n); ok {
		return []cluster.SSHKey{key}
	}
	return roles.WithoutSSHKeys(n.Keys.SSH, append(roles.SharedSSHKeys(s), g.old...))
}

// forgetSharedKeys removes shared keys from the state that the map does not list any more.
func (g *SSHRotation) forgetSharedKeys(ctx context.Context) error {
	s := g.State()
	var keep []state.SharedKey
	for _, k := range s.Shared {
		if g.shared != nil && roles.HasSSHKey([]cluster.SSHKey{*g.shared}, k.Public) {
			keep = append(keep, k)
		}
	}
	if len(keep) == len(s.Shared) {
		return nil
	}
	_, err := g.CommitPhase(ctx, state.KindSharedKeys, func(u *state.JobUpdate) any { return state.SharedKeysChange{Keys: keep, Job: u} })
	return err
}

// reportResult reports each candidate that has not received a new SSH key, and logs a summary of the
// rotation.
func (g *SSHRotation) reportResult() {
	s := g.State()
	for _, n := range s.Candidates() {
		err := g.missed[n.UUID]
		switch {
		case err == nil:
		case g.shared != nil || len(n.Keys.SSH) == 0:
			g.Report(finding.Finding{
				Code:     "no-ssh-key",
				Subjects: finding.AboutNode(n.Name, err.Error()),
				Text:     "has no SSH key until it answers and the master has given it the new one",
			})
		default:
			g.Report(finding.Finding{
				Code:     "old-ssh-key",
				Subjects: finding.AboutNode(n.Name, err.Error()),
				Text:     "keeps its old SSH key until it answers and the master has given it a new one",
			})
		}
	}

	switch {
	case !s.Params.SSHSetup:
		g.Log(" - INFO: No node accepts SSH keys of the cluster any more")
	case g.left.Renew != nil:
		g.logRenewedKeys()
	case g.shared != nil:
		g.Log(fmt.Sprintf(" - INFO: All master candidates share one SSH key: %s, %s", s.Params.SSH().KeySpec(), sshkeys.Fingerprint(*g.shared)))
	default:
		g.Log(fmt.Sprintf(" - INFO: %d of %d master candidates have SSH keys of their own: %s", len(g.fresh), len(s.Candidates()), s.Params.SSH().KeySpec()))
	}
}

// logRenewedKeys logs how many candidates have confirmed a new SSH key that the map lists.
func (g *SSHRotation) logRenewedKeys() {
	s := g.State()
	what := "the SSH key"
	if g.shared != nil {
		what = "the shared SSH key"
	}
	g.left.Renew.logRenewed(g.Run, fmt.Sprintf("%s (%s)", what, s.Params.SSH().KeySpec()), countsCandidates, s.Candidates(), func(n *state.Node) bool {
		key, ok := g.fresh[n.UUID]
		return ok && roles.HasSSHKey(n.Keys.SSH, key)
	})
}
