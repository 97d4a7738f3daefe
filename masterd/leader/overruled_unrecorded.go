package leader

import (
	"context"
	"slices"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/access"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// The replicated state keeps no record of a recovery that took place below feature level 7, such as the
// restore of a backup of that level. The nodes may still have maps that were unknown to the recovery;
// these are called overruled maps. In such a cluster, each new master asks the nodes once for these maps,
// and keeps the maps in memory.

// unrecordedTimeout is the timeout for fetching the maps that the nodes held before a recovery of the
// cluster. It applies while a client is waiting for the list of remaining access.
const unrecordedTimeout = time.Second

// unrecorded holds what this master has learned from the nodes about a recovery of which the replicated
// state keeps no record.
type unrecorded struct {
	mu    sync.Mutex
	epoch uint64    // the map epoch that the other fields describe
	began time.Time // time of the recovery that began the epoch; zero if there is none
	// heard has an entry for each node that has answered. If the node's previous map was unknown to the
	// recovery, the value is the hash of that map. Otherwise it is zero.
	heard map[cluster.NodeID]cluster.Digest
	// proven holds, by hash, the verified copies of the maps that were unknown to the recovery.
	proven map[cluster.Digest]*state.Overruled
}

// listUnheard returns the nodes that were members at the time of the last recovery and have not yet
// told this master which map they held before. It returns nil if there was no recovery, or if the state
// has a record of the recovery.
func (u *unrecorded) listUnheard(st *state.State) []*state.Node {
	epoch := st.Head().Version.Epoch
	if epoch == 1 || st.HasRecoveryRecord() {
		return nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	if u.epoch != epoch {
		u.epoch = epoch
		u.heard = map[cluster.NodeID]cluster.Digest{}
		u.proven = map[cluster.Digest]*state.Overruled{}
		if first := st.FindRecovery(epoch - 1); first != nil {
			u.began = first.Issued
		}
	}

	return slices.DeleteFunc(st.SortedNodes(), func(n *state.Node) bool {
		_, heard := u.heard[n.UUID]
		return heard || n.CTime.After(u.began)
	})
}

// lacksProof reports whether this master still has to fetch the map that a node claims to have held
// before a recovery. That is the case until the master has verified copies of both the map and its
// roster.
func (u *unrecorded) lacksProof(claim rpc.OverruledClaim) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	o := u.proven[claim.Hash]
	return !claim.Version.IsZero() && (o == nil || o.Roster == nil)
}

func (u *unrecorded) noteHeard(id cluster.NodeID, hash cluster.Digest, o *state.Overruled) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.heard[id] = hash
	if o != nil && (o.Roster != nil || u.proven[hash] == nil) {
		u.proven[hash] = o
	}
}

// queryUnrecorded asks nodes which map they held before the recovery, and stores the answers in
// l.unrecorded. It asks the nodes that have not answered this yet, but have already acknowledged a map
// of the current epoch.
func (l *Leader) queryUnrecorded(ctx context.Context) {
	st := l.cfg.Raft.State()
	nodes := slices.DeleteFunc(l.unrecorded.listUnheard(st), func(n *state.Node) bool { return !l.followsEpoch(st, n.UUID) })
	if len(nodes) == 0 {
		return
	}

	for id, claim := range verify.FetchClaims(ctx, l.cfg.Nodes, st, nodes) {
		var o *state.Overruled
		if l.unrecorded.lacksProof(claim) {
			proof, err := verify.FetchProof(ctx, l.cfg.Nodes, id)
			if err != nil {
				continue
			}
			// Ignore the error here: gnt-cluster verify reports claims that cannot be verified.
			o, _ = st.VerifyOverruled(claim.Version, claim.Hash, proof.Maps, proof.Docs)
		}
		l.unrecorded.noteHeard(id, claim.Hash, o)
	}
}

// queryAllUnrecorded repeats queryUnrecorded until all nodes have answered or ctx is done.
func (l *Leader) queryAllUnrecorded(ctx context.Context) {
	for len(l.unrecorded.listUnheard(l.cfg.Raft.State())) > 0 && task.Pause(ctx, reconcilePause, nil) == nil {
		l.runEach(ctx, l.queryUnrecorded)
	}
}

// queryUnrecordedBriefly runs queryUnrecorded with a short timeout, for requests whose client is
// waiting.
func (l *Leader) queryUnrecordedBriefly(ctx context.Context) {
	ctx, cancel := slack.WithTimeout(ctx, unrecordedTimeout)
	defer cancel()
	l.queryUnrecorded(ctx)
}

// describeRecovery returns input for computing the list of remaining access after a recovery of the
// cluster. The nodes are asked for maps that were unknown to the recovery. The result holds the maps
// collected so far, and the nodes that have not answered.
func (u *unrecorded) describeRecovery(in access.Input) (out access.Unrecorded) {
	unheard := u.listUnheard(in.State)
	u.mu.Lock()
	defer u.mu.Unlock()

	if in.Now.Sub(u.began) < candmap.TrustPeriod {
		for _, n := range unheard {
			out.Unheard = append(out.Unheard, string(n.Name))
		}
	}

	disputed := map[cluster.Digest]bool{}
	for id, hash := range u.heard {
		disputed[hash] = disputed[hash] || in.Nodes[id].Ack.Overruled != nil
	}
	for hash, o := range u.proven {
		out.Maps = append(out.Maps, access.OverruledMap{Overruled: o, Disputed: disputed[hash]})
	}
	slices.SortFunc(out.Maps, func(a, b access.OverruledMap) int { return a.Map.At().Compare(b.Map.At()) })
	return out
}
