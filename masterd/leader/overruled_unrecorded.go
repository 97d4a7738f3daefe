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

// Below feature level 7 the state has no record of a recovery. Then each master asks the nodes
// once for the maps that the recovery overruled, and keeps them in memory.

// unrecordedTimeout is how long a request for the list of remaining access waits for these maps.
const unrecordedTimeout = time.Second

// unrecorded is what this master has learned about such a recovery.
type unrecorded struct {
	mu     sync.Mutex
	epoch  uint64                              // for which began was looked up
	began  time.Time                           // zero: no recovery began it
	heard  map[cluster.NodeID]cluster.Digest   // the hash of the node's overruled map; zero: it has none
	proven map[cluster.Digest]*state.Overruled // by hash
}

// listUnheard returns the members at the time of the recovery that this master has not heard.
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

// lacksProof reports whether a claimed map must be fetched.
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

// queryUnrecorded asks the unheard nodes that follow the present epoch.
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
			o, _ = st.VerifyOverruled(claim.Version, claim.Hash, proof.Maps, proof.Docs) // verify reports unproven claims
		}
		l.unrecorded.noteHeard(id, claim.Hash, o)
	}
}

// queryAllUnrecorded runs until all nodes are heard, or ctx ends.
func (l *Leader) queryAllUnrecorded(ctx context.Context) {
	for len(l.unrecorded.listUnheard(l.cfg.Raft.State())) > 0 && task.Pause(ctx, reconcilePause) == nil {
		l.runEach(ctx, l.queryUnrecorded)
	}
}

// queryUnrecordedBriefly is queryUnrecorded for a caller that waits.
func (l *Leader) queryUnrecordedBriefly(ctx context.Context) {
	ctx, cancel := slack.WithTimeout(ctx, unrecordedTimeout)
	defer cancel()
	l.queryUnrecorded(ctx)
}

// anyRelease takes a node of an earlier release, which keeps no proof, for one without a claim.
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

// describeRecovery returns this knowledge as input for the list of remaining access.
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
