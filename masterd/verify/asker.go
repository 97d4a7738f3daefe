package verify

import (
	"context"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// fullAsker extends Asker with the optional methods that the checks also call. Package leader asserts
// at compile time that masterd's own Asker implements them.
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
	evictionWatcher interface {
		IsEvicted(node cluster.NodeID) bool
	}
	logWatcher interface {
		RefusesLog(node cluster.NodeID) bool
	}
	accessLister   = access.Lister
	rotationLister = rotation.Lister
)

// completedAsker turns a partial Asker into a fullAsker. Each embedded interface is served by the
// original Asker where possible. If the Asker lacks the interface's methods, a substitute is used.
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
	evictionWatcher
	logWatcher
	accessLister
	rotationLister
}

// completeAsker converts an Asker into a fullAsker, filling in a substitute for any missing optional
// methods. It also returns the topics, such as "clocks", that cannot be checked without those methods.
func completeAsker(ask Asker, view View, now func() time.Time) (fullAsker, []string) {
	if full, ok := ask.(fullAsker); ok {
		return full, nil
	}

	getState := func() *state.State {
		st, _ := view()
		return st
	}
	s := &substitute{Missing: required.Missing{State: getState, Now: now}, ask: ask}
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
		findMethods[evictionWatcher](s, s, ""),
		findMethods[logWatcher](s, s, ""),
		findMethods[accessLister](s, s, "remaining access"),
		findMethods[rotationLister](s, s, "rotations"),
	}, s.missing
}

// findMethods returns s.ask if it implements the interface T. Otherwise it returns fallback, and
// records subject as a topic that cannot be checked. Callers pass an empty subject if using the
// fallback leaves nothing unchecked.
func findMethods[T any](s *substitute, fallback T, subject string) T {
	if methods, ok := s.ask.(T); ok {
		return methods
	}
	if subject != "" {
		s.missing = append(s.missing, subject)
	}
	return fallback
}

// reportMissing warns that the report is incomplete. subjects lists the topics that could not be
// checked because the Asker passed to Run lacks the methods for them.
func (c *check) reportMissing(subjects []string) {
	if len(subjects) > 0 {
		c.addFinding("WARNING", CodeClusterConfig, "cluster", "",
			"this report is incomplete, because this program cannot ask the nodes about: "+strings.Join(subjects, ", ")).
			setRemedy(RepairNone, "gnt-cluster verify, with Rolekey's own masterd")
	}
}

// substitute provides fallback implementations of the optional methods that an Asker lacks.
type substitute struct {
	required.Missing
	ask     Asker
	missing []string
}

// HooksExcept implements HookSaver by running the hooks on all nodes, without skipping the nodes that
// are known to have no scripts.
func (s *substitute) HooksExcept(ctx context.Context, _ *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report {
	return s.ask.Hooks(ctx, away)
}
