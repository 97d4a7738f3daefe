package leader

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Intervals and timeout of the calls that check the keys of candidates.
const (
	ensureRound = time.Minute      // interval for a candidate that has all keys
	ensureSSH   = 5 * time.Second  // interval for a candidate that lacks an SSH key
	ensureLimit = 10 * time.Second // timeout of one call
)

// requeueBackoff delays a job that replaces keys or certificates, if the last one did not succeed.
var requeueBackoff = task.Backoff{First: 5 * time.Second, Max: 5 * time.Minute}

// keyConfirmation notes that a candidate confirmed its certificate, and what it reported of
// its SSH keys.
type keyConfirmation struct {
	cert  cluster.Digest
	at    time.Time
	entry []cluster.SSHKey // that the map listed then
	ssh   []cluster.SSHKey // that it answered
}

// keyConfirmations holds the last confirmation of each candidate. It is safe for concurrent use.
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

// matchesNode reports whether the answer is about the certificate and SSH keys that the state lists.
func (e keyConfirmation) matchesNode(n *state.Node) bool {
	return e.cert == cluster.DigestOf(n.Certs.Candidate) && slices.EqualFunc(e.entry, n.Keys.SSH, cluster.SSHKey.Equal)
}

// isRecent reports whether the candidate was asked recently enough. missing tells that it
// lacks an SSH key.
func (e keyConfirmation) isRecent(n *state.Node, missing bool, now time.Time) bool {
	round := ensureRound
	if missing {
		round = ensureSSH
	}
	return e.matchesNode(n) && now.Sub(e.at) < round
}

// hasUnlistedKeys reports whether the node has SSH keys that the map does not list.
func (e keyConfirmation) hasUnlistedKeys(n *state.Node) bool {
	return e.matchesNode(n) && len(roles.WithoutSSHKeys(e.ssh, n.Keys.SSH)) > 0
}

// ensureKeys installs certificates on candidates that lack them, because a master died while
// it promoted them, or their disk lost its newest writes. A candidate that has lost its keys
// gets new ones by a job, unless the cluster locks its data; an SSH key that all candidates
// share it gets at once. For a candidate that has everything, nothing changes.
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
		case !l.mayInstallCert(n.UUID, want): // a renewal has begun meanwhile, and may have destroyed the key
		case cluster.CodeOf(err) == cluster.CodeKeysLost:
			l.queueRekey(ctx, n)
		case err != nil:
			l.cfg.Log.Debug("candidate keys are not confirmed", zap.String("node", string(n.Name)), zap.Error(err))
		case keys.Installed == want && nodekeys.Proved(ctx, l.cfg.Nodes, st, n) != nil:
			l.keyConfirmations.set(n.UUID, keyConfirmation{want, l.now(), n.Keys.SSH, nil}) // its answer causes no job
		case keys.Installed == want:
			l.keyConfirmations.set(n.UUID, keyConfirmation{want, l.now(), n.Keys.SSH, keys.SSH})
		}
	}
}

// mayInstallCert reports whether a certificate is the candidate's newest, and the nodes accept it. A
// running renewal installs it by itself, when all nodes have the map. A node whose map does not list it
// as a candidate would take the certificate for that of a lost role, and destroy its keys.
func (l *Leader) mayInstallCert(node cluster.NodeID, cert cluster.Digest) bool {
	st := l.cfg.Raft.State()
	n := st.Node(node)
	if n == nil || cluster.DigestOf(n.Certs.Candidate) != cert || l.getPublishedMap().ByClient(cert) == nil {
		return false
	}
	return len(n.Pins(state.CertCandidate)) == 1 || len(slices.Collect(st.ActiveJobs())) == 0
}

func (l *Leader) askKeys(ctx context.Context, st *state.State, n *state.Node) (rpc.CandidateKeys, error) {
	ctx, cancel := context.WithTimeout(ctx, ensureLimit)
	defer cancel()
	return nodekeys.AskKeys(ctx, l.cfg.Nodes, st, n, nodekeys.KeyRequest(st, n, n.Certs.Candidate))
}

// ensureSSHKeys queues the job that replaces SSH keys, if some do not match the parameters,
// or a node does not hold the keys that the map lists. That happens if the node was away
// when they were replaced, if it lost them, and after a recovery.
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

// needsSSHRotation reports whether the job that replaces SSH keys could do something. It cannot for
// a node that does not answer.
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
		if slices.Contains(behind, n.UUID) || (st.FeatureLevel >= state.LevelSSH && l.keyConfirmations.get(n.UUID).hasUnlistedKeys(n)) {
			return true
		}
	}
	return false
}

// queueRekey queues the job that gives a candidate new keys, unless one is queued.
func (l *Leader) queueRekey(ctx context.Context, n *state.Node) {
	name := string(n.Name)
	askLater := func() {
		l.keyConfirmations.set(n.UUID, keyConfirmation{cluster.DigestOf(n.Certs.Candidate), l.now(), n.Keys.SSH, nil})
	}

	if l.cfg.Raft.State().Lock.On {
		// Whoever has a stolen disk and the network could also have the keys replaced.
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

// hasOtherIntactCandidate reports whether a candidate other than n would have the cluster's state
// after a restart.
func (l *Leader) hasOtherIntactCandidate(ctx context.Context, n *state.Node) bool {
	return slices.ContainsFunc(l.cfg.Raft.State().Candidates(), func(other *state.Node) bool {
		if other.UUID == n.UUID || l.Contact(other.UUID).Failures > 0 {
			return false
		}

		ctx, cancel := context.WithTimeout(ctx, ensureLimit)
		defer cancel()
		facts, err := l.cfg.Nodes.Facts(ctx, other.UUID, rpc.FactsRequest{})
		return err == nil && facts.StartFiles != nil && facts.StartFiles.Intact
	})
}
