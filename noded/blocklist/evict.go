package blocklist

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// The code in evict*.go keeps the list of evicted master candidates. The local administrator evicts a
// candidate to make this node refuse its calls. Eviction is meant for cases in which the master cannot
// demote the candidate.
//
// An eviction ends automatically once the current map shows that the evicted node has lost the
// candidate role, or has been re-added (it has a later incarnation).

// EvictionsConfig holds the settings and dependencies of Evictions.
type EvictionsConfig struct {
	Dir     string // the node directory, which contains evicted.json
	Self    identity.Identity
	View    func() *candmap.View
	Enforce func(context.Context) error // closes the connections of evicted nodes
	Step    func(name string) error     // test hook that returns an error to simulate a crash
	Now     func() time.Time
	Log     *zap.Logger
}

// Evictions are the candidates that this node refuses. All methods may be called
// concurrently.
type Evictions struct {
	cfg  EvictionsConfig
	path string

	mu    sync.Mutex // serializes changes; reading Evictions.held needs no lock
	saved bool       // the file on disk matches the list in memory
	held  atomic.Pointer[[]rpc.Eviction]
}

// Evict makes this node refuse the candidate whose name or UUID is ref. The eviction is saved to disk
// before it takes effect.
func (e *Evictions) Evict(ctx context.Context, ref string) (reply rpc.EvictReply, err error) {
	v := e.cfg.View()
	switch {
	case v.Map == nil:
		return reply, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	case !e.cfg.Self.Candidate(v):
		return reply, cluster.Errorf(cluster.CodeConflict, "this node is not a master candidate, so it does not vote or sign: an eviction here has no effect").
			WithHint("run the command on the voters: %s", strings.Join(namesOf(v.Map, func(c candmap.Candidate) bool { return c.Voter }), ", "))
	}

	c := findCandidate(v, ref)
	switch {
	case c == nil:
		return reply, cluster.Errorf(cluster.CodeNotFound, "'%.64s' is not a master candidate; only these can be evicted: %s",
			ref, strings.Join(namesOf(v.Map, func(candmap.Candidate) bool { return true }), ", "))
	case c.UUID == e.cfg.Self.Node:
		return reply, cluster.Errorf(cluster.CodeConflict, "a node cannot evict itself").
			WithHint("to hand the master role on, run on the master: gnt-cluster master-failover --to NODE")
	}

	changed, err := e.add(rpc.Eviction{Node: c.UUID, Incarnation: c.Incarnation, Name: c.Name, Since: candmap.Stamp(e.cfg.Now())})
	if err != nil {
		return reply, fmt.Errorf("evict %s: %w", c.Name, err)
	}
	if err := e.cfg.Step("evicted"); err != nil {
		return reply, err
	}

	e.cfg.Log.Warn("root has evicted a candidate", zap.String("node", string(c.Name)), zap.Bool("changed", changed))
	return e.enforce(ctx, changed), nil
}

// Undo ends the eviction of the node whose name or UUID is ref.
func (e *Evictions) Undo(ctx context.Context, ref string) (reply rpc.EvictReply, err error) {
	v := e.cfg.View()
	i := slices.IndexFunc(e.List(), func(x rpc.Eviction) bool {
		c := findCandidate(v, ref)
		return x.Node.String() == ref || matches(x.Name, ref) || (c != nil && c.UUID == x.Node)
	})
	if i < 0 {
		return reply, cluster.Errorf(cluster.CodeNotFound, "'%.64s' is not evicted on this node", ref)
	}

	x := e.List()[i]
	changed, err := e.remove(x.Node)
	if err != nil {
		return reply, fmt.Errorf("take back the eviction of %s: %w", x.Name, err)
	}

	e.cfg.Log.Warn("root has taken an eviction back", zap.String("node", string(x.Name)))
	return e.enforce(ctx, changed), nil
}

// enforce applies the current evictions to the open connections and builds the reply. A failure is
// reported in the reply's Problem field.
func (e *Evictions) enforce(ctx context.Context, changed bool) rpc.EvictReply {
	reply := rpc.EvictReply{Evicted: e.List(), Changed: changed}
	if err := e.cfg.Enforce(ctx); err != nil {
		reply.Problem = err.Error()
	}
	return reply
}

// findCandidate returns the candidate whose name or UUID is ref, or nil. ref may also be a short name
// (the part before the first dot), if that is unambiguous.
func findCandidate(v *candmap.View, ref string) *candmap.Candidate {
	if v.Map == nil {
		return nil
	}

	var short []*candmap.Candidate
	for i := range v.Map.Candidates {
		c := &v.Map.Candidates[i]
		if c.UUID.String() == ref || string(c.Name) == ref {
			return c
		}
		if matches(c.Name, ref) {
			short = append(short, c)
		}
	}

	if len(short) != 1 {
		return nil
	}
	return short[0]
}

// matches reports whether ref equals the given node name, either in full or up to the name's first dot.
func matches(name cluster.Name, ref string) bool {
	label, _, _ := strings.Cut(string(name), ".")
	return ref != "" && (string(name) == ref || label == ref)
}

func namesOf(m *candmap.Verified, which func(candmap.Candidate) bool) []string {
	var names []string
	for _, c := range m.Candidates {
		if which(c) {
			names = append(names, string(c.Name))
		}
	}
	return names
}
