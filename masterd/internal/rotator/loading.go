package rotator

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/state"
)

// loadTime is how long a phase lasts after its last confirmation, if units are reloaded on nodes of
// release 0.3.0. These do not report whether the files were opened, and programs such as nginx read
// them after systemctl has returned.
const loadTime = time.Second

// loading has the authorities whose confirmed phase lasts for loadTime, by name.
type loading map[string]confirmation

// confirmation says since when all services have confirmed a stage.
type confirmation struct {
	stage cluster.Digest
	since time.Time
}

// follow returns the confirmations of the present stages. Each keeps its time, also while the step of
// another authority outdates the reports.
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

// makeOrder names the authorities whose time has not passed.
func (l loading) makeOrder() rotation.Order {
	order := rotation.Order{Loading: map[string]bool{}}
	for name, c := range l {
		order.Loading[name] = time.Since(c.since) < loadTime
	}
	return order
}

// shortenPause ends a pause when the time of an authority has passed. If it has passed already, that
// may have happened since the last plan.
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

// needsLoadedFiles reports whether a step cuts off a service that still uses the files of the phase before.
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
