package masterd

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// lockedLimit bounds the question whether a voter is locked.
const lockedLimit = 2 * time.Second

// findLocked asks the voters whether they wait for somebody to unlock them. It asks only if
// they have no leader. Their noded answers, since a locked masterd has no key to serve with.
func (m *candidate) findLocked(ctx context.Context) (names []string) {
	held := m.keeper.View().Map
	if held == nil || m.settling() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lockedLimit)
	defer cancel()
	var mu sync.Mutex
	var all task.Fanout
	for _, c := range held.Candidates {
		if c.Voter && c.UUID != m.self.UUID {
			all.Go(func() {
				if m.isLocked(ctx, &c) {
					mu.Lock()
					defer mu.Unlock()
					names = append(names, string(c.Name))
				}
			})
		}
	}
	all.Wait()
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
