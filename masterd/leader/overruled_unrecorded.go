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
	"rolekey/masterd/internal/access"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Below feature level 7, the replicated state keeps no record of a recovery. In such a cluster, each
// new master asks the nodes once for the maps that the recovery overruled (replaced without knowing
// about them), and keeps these maps in memory.

// unrecordedTimeout is how long a request for the list of remaining access waits for the nodes to send
// the maps that a recovery overruled.
const unrecordedTimeout = time.Second

// unrecorded holds what this master has learned from the nodes about a recovery of which the replicated
// state keeps no record.
type unrecorded struct {
	mu     sync.Mutex
	epoch  uint64                              // the map epoch that the other fields describe
	began  time.Time                           // time of the recovery that began the epoch; zero if there is none
	heard  map[cluster.NodeID]cluster.Digest   // hash of each answering node's overruled map; zero if it has none
	proven map[cluster.Digest]*state.Overruled // the verified overruled maps, by hash
}

// listUnheard returns the nodes that were members at the time of the last recovery and have not yet
// told this master which map they held. It returns nil if there was no recovery, or if the state has a
// record of it.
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

// lacksProof reports whether the overruled map in a node's claim still has to be fetched, because this
// master has no verified copy of the map and its roster.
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

	for id, claim := range verify.FetchClaims(ctx, anyRelease{l.calls, st.Head().Version.Epoch}, st, nodes) {
		var o *state.Overruled
		if l.unrecorded.lacksProof(claim) {
			proof, err := verify.FetchProof(ctx, l.calls, id)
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
	for len(l.unrecorded.listUnheard(l.cfg.Raft.State())) > 0 && task.Pause(ctx, reconcilePause) == nil {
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

// anyRelease wraps an OverruledAsker so that it also works with nodes of older releases, which do not
// keep the map that a recovery overruled. Such a node is treated as having no overruled map.
type anyRelease struct {
	verify.OverruledAsker
	epoch uint64
}

// FetchOverruledClaim implements verify.OverruledAsker.
func (a anyRelease) FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error) {
	claim, err := a.OverruledAsker.FetchOverruledClaim(ctx, node)
	if err != nil && cluster.CodeOf(err) == cluster.CodeNotFound {
		return rpc.OverruledClaim{Epoch: a.epoch}, nil
	}
	return claim, err
}

// describeRecovery returns the overruled maps collected so far and the nodes that have not answered, as
// input for computing the list of remaining access.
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
