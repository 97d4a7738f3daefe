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
	evictionWatcher interface {
		IsEvicted(node cluster.NodeID) bool
	}
	logWatcher interface {
		RefusesLog(node cluster.NodeID) bool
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
	evictionWatcher
	logWatcher
	accessLister
	rotationLister
}

// completeAsker returns ask with all methods, and names the subjects that it cannot ask about.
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
		c.addFinding("WARNING", CodeClusterConfig, "cluster", "",
			"this report is incomplete, because this program cannot ask the nodes about: "+strings.Join(subjects, ", ")).
			setRemedy(RepairNone, "gnt-cluster verify, with Rolekey's own masterd")
	}
}

// substitute is the stand-in for the methods that an Asker lacks.
type substitute struct {
	required.Missing
	ask     Asker
	missing []string
}

// HooksExcept implements HookSaver. It asks all nodes.
func (s *substitute) HooksExcept(ctx context.Context, _ *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report {
	return s.ask.Hooks(ctx, away)
}
