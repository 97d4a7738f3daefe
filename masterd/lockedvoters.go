package masterd

import (
	"context"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// lockedLimit bounds the question whether a voter is locked.
const lockedLimit = 2 * time.Second

// findLocked asks the voters whether they wait for somebody to unlock them. It asks only if
// they have no leader. Their noded answers, since a locked masterd has no key to serve with.
func (m *candidate) findLocked(ctx context.Context) []string {
	if m.settling() {
		return nil
	}
	return m.askLocked(ctx)
}

// askLocked returns the names of the other voters that are locked.
func (m *candidate) askLocked(ctx context.Context) (names []string) {
	held := m.keeper.View().Map
	if held == nil {
		return nil
	}
	ctx, cancel := slack.WithTimeout(ctx, lockedLimit)
	defer cancel()
	locked := task.Map(held.Candidates, task.Unlimited, func(c candmap.Candidate) bool {
		return c.Voter && c.UUID != m.self.UUID && m.isLocked(ctx, &c)
	})
	for i, c := range held.Candidates {
		if locked[i] {
			names = append(names, string(c.Name))
		}
	}
	slices.Sort(names)
	return names
}

func (m *candidate) isLocked(ctx context.Context, c *candmap.Candidate) bool {
	var h rpc.HealthReply
	err := m.client.Call(ctx, rpc.Target{Node: c.UUID, Daemon: rpc.Noded}, rpc.MethodHealth, "", nil, &h)
	return err == nil && h.MasterdLocked
}

// locked returns what findLocked found last.
func (m *candidate) locked() []string {
	if names := m.lockedVoters.Load(); names != nil {
		return *names
	}
	return nil
}

// orLocked adds to an error about a missing majority which voters are locked.
func (m *candidate) orLocked(e *cluster.Error) error {
	names := m.locked()
	if len(names) == 0 {
		return e
	}
	e.Message += "; locked: " + strings.Join(names, ", ")
	return e.WithHint("on your workstation: gnt-cluster unlock %s --identity FILE", strings.Join(names, " "))
}
