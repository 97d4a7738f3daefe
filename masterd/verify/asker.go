package verify

import (
	"context"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// fullAsker has all methods that the checks call. That of masterd is checked at compile time.
type fullAsker interface {
	Asker
	required.ByVerify
}

type (
	versionAsker interface {
		VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)
	}
	unlockWatcher interface {
		IsUnlocking(node cluster.NodeID) bool
	}
	accessLister   = access.Lister
	rotationLister = rotation.Lister
)

// completedAsker is an Asker with a substitute for each method that it lacks.
type completedAsker struct {
	Asker
	ClockReader
	KeyFinder
	Locker
	GrantAsker
	HookSaver
	OverruledAsker
	versionAsker
	unlockWatcher
	accessLister
	rotationLister
}

// completeAsker returns ask with all methods, and names the subjects that it cannot ask about.
func completeAsker(ask Asker, view View, now func() time.Time) (fullAsker, []string) {
	if full, ok := ask.(fullAsker); ok {
		return full, nil
	}
	s := &substitute{ask: ask, view: view, now: now}
	return completedAsker{
		ask,
		findMethods[ClockReader](s, s, "clocks"),
		findMethods[KeyFinder](s, s, "other SSH keys of root"),
		findMethods[Locker](s, s, "locks"),
		findMethods[GrantAsker](s, s, "grants"),
		findMethods[HookSaver](s, s, ""),
		findMethods[OverruledAsker](s, s, "overruled maps"),
		findMethods[versionAsker](s, s, "feature levels"),
		findMethods[unlockWatcher](s, s, ""),
		findMethods[accessLister](s, s, "remaining access"),
		findMethods[rotationLister](s, s, "rotations"),
	}, s.missing
}

// findMethods returns the Asker as a T, or else the fallback. Then it notes the subject as missing,
// unless that is empty because the fallback checks no less.
func findMethods[T any](s *substitute, fallback T, subject string) T {
	if methods, ok := s.ask.(T); ok {
		return methods
	}
	if subject != "" {
		s.missing = append(s.missing, subject)
	}
	return fallback
}

// reportMissing warns that the Asker of this run lacks methods.
func (c *check) reportMissing(subjects []string) {
	if len(subjects) > 0 {
		c.addFinding("WARNING", CodeClusterConfig, "cluster", "", "this report is incomplete, because this program cannot ask the nodes about: "+strings.Join(subjects, ", ")).
			setRemedy(RepairNone, "gnt-cluster verify, with Rolekey's own masterd")
	}
}

// substitute fails each call to a node, and lists only what follows from the state.
type substitute struct {
	required.Missing
	ask     Asker
	view    View
	now     func() time.Time
	missing []string
}

// Clock implements ClockReader.
func (*substitute) Clock(context.Context, cluster.NodeID) (time.Time, error) {
	return time.Time{}, required.ErrMissing
}

// RootKeys implements KeyFinder.
func (*substitute) RootKeys(context.Context, cluster.NodeID) (rpc.RootKeysReply, error) {
	return rpc.RootKeysReply{}, required.ErrMissing
}

// Lock implements Locker.
func (*substitute) Lock(context.Context, cluster.NodeID, rpc.LockRequest) (rpc.LockReply, error) {
	return rpc.LockReply{}, required.ErrMissing
}

// GrantsSettle implements GrantAsker.
func (*substitute) GrantsSettle(context.Context, cluster.NodeID, rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	return rpc.GrantsReport{}, required.ErrMissing
}

// VersionAt implements versionAsker.
func (*substitute) VersionAt(context.Context, rpc.Target) (rpc.VersionReply, error) {
	return rpc.VersionReply{}, required.ErrMissing
}

// HooksExcept implements HookSaver. It asks all nodes.
func (s *substitute) HooksExcept(ctx context.Context, _ *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report {
	return s.ask.Hooks(ctx, away)
}

// IsUnlocking implements unlockWatcher. So a candidate without an SSH key is always an error.
func (*substitute) IsUnlocking(cluster.NodeID) bool { return false }

// Remaining implements access.Lister.
func (s *substitute) Remaining() remaining.List {
	st, _ := s.view()
	return s.PreviewRemaining(context.Background(), st)
}

// RefreshRemaining implements access.Lister.
func (s *substitute) RefreshRemaining(context.Context) remaining.List { return s.Remaining() }

// PreviewRemaining implements access.Lister.
func (s *substitute) PreviewRemaining(_ context.Context, st *state.State) remaining.List {
	return access.ListRemaining(access.Input{State: st, Revocations: st.ListRevocations(), Now: s.now()})
}

// Rotations implements rotation.Lister.
func (s *substitute) Rotations() []grants.Rotation {
	st, _ := s.view()
	return s.PreviewRotations(context.Background(), st)
}

// RefreshRotations implements rotation.Lister.
func (s *substitute) RefreshRotations(context.Context) []grants.Rotation { return s.Rotations() }

// PreviewRotations implements rotation.Lister.
func (s *substitute) PreviewRotations(_ context.Context, st *state.State) []grants.Rotation {
	now := s.now()
	return rotation.MakePlan(rotation.Input{State: st, Notes: rotation.FollowNotes(nil, st, now), Now: now}).Rotations
}
