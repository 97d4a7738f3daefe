package leader

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/jobs"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Intervals and timeout of the calls that check the keys of candidates.
const (
	ensureRound   = time.Minute      // interval for a candidate that has all keys
	ensureSSH     = 5 * time.Second  // interval for a candidate that lacks an SSH key
	ensureTimeout = 10 * time.Second // timeout of one call
)

// requeueBackoff gives the delay before the master queues another job to replace keys or certificates,
// if the previous job did not succeed.
var requeueBackoff = task.Backoff{First: 5 * time.Second, Max: 5 * time.Minute}

// keyConfirmation is the result of the master's last check of a candidate's keys: which certificate was
// checked, when, and which SSH keys the candidate reported.
type keyConfirmation struct {
	cert  cluster.Digest
	at    time.Time
	entry []cluster.SSHKey // SSH keys that the map listed for the candidate at the time of the check
	ssh   []cluster.SSHKey // SSH keys that the candidate reported
}

// keyConfirmations holds the result of the last key check for each candidate. It is safe for concurrent
// use.
type keyConfirmations struct {
	mu    sync.Mutex
	nodes map[cluster.NodeID]keyConfirmation
}

func (k *keyConfirmations) get(id cluster.NodeID) keyConfirmation {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.nodes[id]
}

func (k *keyConfirmations) set(id cluster.NodeID, c keyConfirmation) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.nodes == nil {
		k.nodes = map[cluster.NodeID]keyConfirmation{}
	}
	k.nodes[id] = c
}

// matchesNode reports whether n still has the same certificate and SSH keys in the state as when this
// confirmation was recorded.
func (e keyConfirmation) matchesNode(n *state.Node) bool {
	return e.cert == cluster.DigestOf(n.Certs.Candidate) && slices.EqualFunc(e.entry, n.Keys.SSH, cluster.SSHKey.Equal)
}

// isRecent reports whether e, the result of the last key check, still applies to candidate n and is
// recent enough to skip another check. The argument missing is true if the candidate lacks an SSH key.
// Such a candidate is checked more often.
func (e keyConfirmation) isRecent(n *state.Node, missing bool, now time.Time) bool {
	round := ensureRound
	if missing {
		round = ensureSSH
	}
	return e.matchesNode(n) && now.Sub(e.at) < round
}

// hasUnlistedKeys reports whether the confirmation still applies to n, and n reported SSH keys that the
// map does not list.
func (e keyConfirmation) hasUnlistedKeys(n *state.Node) bool {
	return e.matchesNode(n) && len(roles.WithoutSSHKeys(e.ssh, n.Keys.SSH)) > 0
}

// ensureKeys checks that each reachable candidate has its keys, and installs the candidate's
// certificate if necessary. A certificate can be missing because a master died while it was promoting
// the node to candidate, or because the candidate's disk lost its latest writes.
//
// If a candidate has lost its keys, ensureKeys normally queues a job that gives the candidate new keys;
// see queueRekey for the exceptions, such as autolock. An SSH key that all candidates share is restored
// immediately, without a job. Nothing changes on a candidate that has everything.
func (l *Leader) ensureKeys(ctx context.Context) {
	st := l.cfg.Raft.State()
	for _, n := range st.Candidates() {
		want := cluster.DigestOf(n.Certs.Candidate)
		c := l.push.contacts.getContact(n.UUID)
		if c.Failures > 0 || c.At.IsZero() || c.Ack.MasterdLocked || l.keyConfirmations.get(n.UUID).isRecent(n, c.Ack.SSHMissing, l.now()) {
			continue
		}
		if !l.mayInstallCert(n.UUID, want) {
			continue
		}

		keys, err := l.askKeys(ctx, st, n)
		switch {
		case !l.mayInstallCert(n.UUID, want):
			// Ignore the answer: a renewal began during the call, and may have destroyed the key.
		case cluster.CodeOf(err) == cluster.CodeKeysLost:
			l.queueRekey(ctx, n)
		case err != nil:
			l.cfg.Log.Debug("candidate keys are not confirmed", zap.String("node", string(n.Name)), zap.Error(err))
		case keys.Installed == want && jobs.ProvedKeys(ctx, l.cfg.Nodes, st, n) != nil:
			// Autolock is on, and the node has not proved that its keys are unlocked. Discard the SSH
			// keys that it reported, so that they cannot trigger a key replacement job.
			l.keyConfirmations.set(n.UUID, keyConfirmation{want, l.now(), n.Keys.SSH, nil})
		case keys.Installed == want:
			l.keyConfirmations.set(n.UUID, keyConfirmation{want, l.now(), n.Keys.SSH, keys.SSH})
		}
	}
}

// mayInstallCert reports whether ensureKeys may install the certificate cert on the given node. The
// certificate must be the candidate's newest, and the published map must list it. Otherwise the node
// could get the certificate before its map shows the promotion to candidate. The node would then assume
// that its role was revoked, and destroy its keys.
//
// The result is also false while a renewal job may be running, because that job installs the
// certificate itself once all nodes have the map.
func (l *Leader) mayInstallCert(node cluster.NodeID, cert cluster.Digest) bool {
	st := l.cfg.Raft.State()
	n := st.Node(node)
	if n == nil || cluster.DigestOf(n.Certs.Candidate) != cert || l.getPublishedMap().ByClient(cert) == nil {
		return false
	}
	return len(n.Pins(state.CertCandidate)) == 1 || len(slices.Collect(st.ActiveJobs())) == 0
}

func (l *Leader) askKeys(ctx context.Context, st *state.State, n *state.Node) (rpc.CandidateKeys, error) {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	return jobs.AskKeys(ctx, l.cfg.Nodes, st, n, jobs.KeyRequest(st, n, n.Certs.Candidate))
}

// ensureSSHKeys queues the job that replaces the candidates' SSH keys, if necessary. The job is needed
// if some keys do not match the cluster's SSH settings, or if a node lacks the keys that the map lists.
// For example, a node may have lost its keys, or have been unreachable during the last replacement. A
// recovery of the cluster can also cause such a mismatch.
func (l *Leader) ensureSSHKeys(ctx context.Context) {
	st := l.cfg.Raft.State()
	if len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}

	if !l.needsSSHRotation(st) {
		l.rotationWait = 0
		return
	}
	if l.now().Sub(l.rotationQueued) < l.rotationWait {
		return
	}

	l.rotationQueued = l.now()
	l.rotationWait = requeueBackoff.Next(l.rotationWait)
	l.cfg.Log.Info("the SSH keys of some candidates are to be replaced")
	if err := queueJob(ctx, l, rpc.NewRequestID(), ops.ClusterSSHKeys, ops.NoRequest{}); err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the job that replaces SSH keys is not queued yet", zap.Error(err))
	}
}

// needsSSHRotation reports whether the job that replaces SSH keys has work to do. Candidates that do
// not answer are ignored, since the job could do nothing for them.
func (l *Leader) needsSSHRotation(st *state.State) bool {
	behind, any := roles.SSHBehind(st)
	if any && len(behind) == 0 {
		return true
	}

	for _, n := range st.Candidates() {
		c := l.push.contacts.getContact(n.UUID)
		if c.Failures > 0 || c.At.IsZero() {
			continue
		}

		if slices.Contains(behind, n.UUID) || l.keyConfirmations.get(n.UUID).hasUnlistedKeys(n) {
			return true
		}
	}

	return false
}

// queueRekey queues the job that gives new keys to candidate n, which has lost its keys, unless that
// job is already queued. It only logs an error if this master is parked, if autolock is on, if n is this
// master, or if no other candidate is known to be intact.
func (l *Leader) queueRekey(ctx context.Context, n *state.Node) {
	name := string(n.Name)
	askLater := func() {
		l.keyConfirmations.set(n.UUID, keyConfirmation{cluster.DigestOf(n.Certs.Candidate), l.now(), n.Keys.SSH, nil})
	}

	if l.isParked() {
		askLater()
		l.cfg.Log.Error("a candidate has lost its keys, and gets new ones after the feature level has risen", zap.String("node", name))
		return
	}
	if l.cfg.Raft.State().Lock.On {
		// With autolock, leave the decision to an administrator. Otherwise a thief with the candidate's
		// disk and access to the network could obtain new keys by reporting the old ones as lost.
		askLater()
		l.cfg.Log.Error("a candidate says that it has lost its keys; because the cluster locks its data, "+
			"only an administrator may give it others: see gnt-cluster verify", zap.String("node", name))
		return
	}
	if l.cfg.Raft.State().HasJob(opcode.Summary(opcode.NodeRekey, name)) {
		return
	}
	if n.UUID == l.cfg.Self {
		l.cfg.Log.Error("this master has lost its own candidate keys; hand leadership to another candidate and promote this node again")
		return
	}
	if !l.hasOtherIntactCandidate(ctx, n) {
		askLater()
		l.cfg.Log.Error("a candidate has lost its keys; new ones would discard its state, and no other candidate "+
			"is known to be intact: see gnt-cluster verify", zap.String("node", name))
		return
	}

	l.cfg.Log.Warn("candidate has lost its keys", zap.String("node", name))
	err := queueJob(ctx, l, rpc.NewRequestID(), ops.NodeRekey, ops.NodeRequest{Node: name})
	if err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the job that gives it new keys is not queued yet", zap.String("node", name), zap.Error(err))
	}
}

// hasOtherIntactCandidate reports whether a candidate other than n has intact files on disk, so that it
// would still have the cluster's state after a restart.
func (l *Leader) hasOtherIntactCandidate(ctx context.Context, n *state.Node) bool {
	return slices.ContainsFunc(l.cfg.Raft.State().Candidates(), func(other *state.Node) bool {
		if other.UUID == n.UUID || l.Contact(other.UUID).Failures > 0 {
			return false
		}

		ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
		defer cancel()
		facts, err := l.cfg.Nodes.Facts(ctx, other.UUID, rpc.FactsRequest{})
		return err == nil && facts.StartFiles != nil && facts.StartFiles.Intact
	})
}
