package rotator

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// loadTime is an extra delay after the last service has confirmed a rotation phase. It applies if units
// are reloaded on a node that does not report whether a service has opened its files. Programs such as
// nginx read their files only after systemctl has returned.
const loadTime = time.Second

// loading tracks, by CA name, the rotation phases that the services have confirmed but that are
// extended by loadTime.
type loading map[string]confirmation

// confirmation records the time at which all services had confirmed one stage of a CA's rotation.
type confirmation struct {
	stage cluster.Digest
	since time.Time
}

// follow returns a copy of l that is updated for each CA's current rotation stage. An entry keeps its
// time as long as the stage is unchanged, even if a step of another CA makes the nodes' reports
// outdated.
func (l loading) follow(in rotation.Input) loading {
	next := loading{}
	for _, a := range rotation.ListAuthorities(in.State) {
		if _, rotates := in.FindRotation(&a); !rotates {
			continue
		}
		if stage := a.DigestStage(); l[a.Name].stage == stage {
			next[a.Name] = l[a.Name]
		} else if hasUnwatchedReloads(in, a.Name) && needsLoadedFiles(rotation.PlanAuthority(in, a.Name)) {
			next[a.Name] = confirmation{stage, time.Now()}
		}
	}
	return next
}

// makeOrder returns an Order that holds back each CA whose phase was confirmed less than loadTime ago.
func (l loading) makeOrder() rotation.Order {
	order := rotation.Order{Loading: map[string]bool{}}
	for name, c := range l {
		order.Loading[name] = time.Since(c.since) < loadTime
	}
	return order
}

// shortenPause limits the given sleep duration, so that the caller wakes up when the delay loadTime
// ends for a CA. If a CA's delay has already ended, the result is at most shortPause, because the last
// plan may have been made before the delay ended.
func (l loading) shortenPause(pause time.Duration) time.Duration {
	for _, c := range l {
		if left := loadTime - time.Since(c.since); left > 0 {
			pause = min(pause, left)
		} else {
			pause = min(pause, shortPause)
		}
	}
	return pause
}

// needsLoadedFiles reports whether step would cut off a service that has not loaded its latest files.
func needsLoadedFiles(step *rotation.Change) bool {
	return step != nil && (step.Step == state.AuthoritiesSwitch || step.Step == state.AuthoritiesRetire)
}

func hasUnwatchedReloads(in rotation.Input, authority string) bool {
	return slices.ContainsFunc(in.State.SortedNodes(), func(n *state.Node) bool {
		report := in.Answers[n.UUID].Report
		return slices.ContainsFunc(in.State.GrantsOf(n.UUID).Items, func(i *grants.Item) bool {
			return i.Reload != "" && slices.Contains(i.ListAuthorities(), authority) && (report == nil || !restarts.FindService(report, i.Reload).Watched)
		})
	})
}
