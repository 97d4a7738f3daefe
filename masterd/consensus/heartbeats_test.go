package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/internal/task"
)

// idlePause is the longest pause between two messages of an idle leader to a follower.
const idlePause = 800 * time.Millisecond

// pollStep is the resolution of the function until.
const pollStep = time.Millisecond

// atRest runs f in a new idle cluster for each of several rounds, because raft's pauses are random.
func atRest(t *testing.T, f func(t *testing.T, boxes []*box)) {
	t.Helper()
	for range 5 {
		cluster3(t, func(t *testing.T, boxes []*box) {
			mustAdmit(t, boxes[0], 10)
			time.Sleep(10 * time.Second) // why-sleep: virtual time
			synctest.Wait()
			f(t, boxes)
		})
	}
}

// heartbeatLog records when one follower has answered heartbeats and other AppendEntries requests.
type heartbeatLog struct {
	mu                 sync.Mutex
	heartbeats, others []time.Time
}

// followedCluster runs f with an idle leader and two followers. It records the messages to the first follower.
func followedCluster(t *testing.T, f func(t *testing.T, boxes []*box, log *heartbeatLog)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l, log := newLAN(), new(heartbeatLog)
		watched := newBox(t, l, 2).id
		l.lose = func(to raft.ServerID, message string, body []byte) bool {
			if to == watched && message == MessageAppendEntries {
				log.add(t, body)
			}
			return false
		}

		lead := founded(t, l)
		boxes := []*box{lead, grow(t, lead, 2), grow(t, lead, 3)}
		time.Sleep(10 * time.Second) // why-sleep: virtual time
		log.take()
		f(t, boxes, log)
	})
}

func (l *heartbeatLog) add(t *testing.T, body []byte) {
	request := new(raft.AppendEntriesRequest)
	if err := json.Unmarshal(body, &wire{Message: request}); err != nil {
		t.Error(err)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if isHeartbeat(request) {
		l.heartbeats = append(l.heartbeats, time.Now())
	} else {
		l.others = append(l.others, time.Now())
	}
}

// take returns the records since its last call.
func (l *heartbeatLog) take() (heartbeats, others []time.Time) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	heartbeats, others = l.heartbeats, l.others
	l.heartbeats, l.others = nil, nil
	return heartbeats, others
}

// checkPauses fails if the given times leave a pause of more than idlePause between began and now.
func checkPauses(t *testing.T, began time.Time, times []time.Time) {
	t.Helper()
	for _, next := range append(times, time.Now()) {
		if pause := next.Sub(began); pause > idlePause {
			t.Errorf("the follower got no message for %s, want at most %s", pause, idlePause)
		}
		began = next
	}
}

// TestIdleLeaderSendsNoHeartbeats: the replication requests alone keep the followers informed.
func TestIdleLeaderSendsNoHeartbeats(t *testing.T) {
	followedCluster(t, func(t *testing.T, _ []*box, log *heartbeatLog) {
		began := time.Now()
		time.Sleep(time.Minute) // why-sleep: virtual time
		heartbeats, others := log.take()
		if len(heartbeats) > 0 {
			t.Errorf("%d heartbeats beside %d replication requests, want none", len(heartbeats), len(others))
		}
		checkPauses(t, began, others)
	})
}

// TestHeartbeatsResumeWhileDiskHangs: a follower that cannot finish a replication request still hears
// from its leader in time.
func TestHeartbeatsResumeWhileDiskHangs(t *testing.T) {
	followedCluster(t, func(t *testing.T, boxes []*box, log *heartbeatLog) {
		time.Sleep(idlePause) // why-sleep: virtual time
		_, others := log.take()

		defer boxes[1].disk.hang()()
		mustAdmit(t, boxes[0], 10)
		time.Sleep(20 * time.Second) // why-sleep: virtual time
		heartbeats, _ := log.take()
		checkPauses(t, others[len(others)-1], heartbeats)
	})
}

// TestSlowAnswersPostponeNoHeartbeat: on a busy machine, the leader needs both series of messages to
// keep its lease.
func TestSlowAnswersPostponeNoHeartbeat(t *testing.T) {
	followedCluster(t, func(t *testing.T, boxes []*box, log *heartbeatLog) {
		const late, window = idlePause + time.Millisecond, time.Minute
		boxes[0].lan.slow.Store(int64(late))
		defer boxes[0].lan.slow.Store(0)
		time.Sleep(window) // why-sleep: virtual time

		if heartbeats, _ := log.take(); len(heartbeats) < int(window/(late+idlePause)) {
			t.Errorf("only %d heartbeats in %s", len(heartbeats), window)
		}
	})
}

// TestRemovedServerGetsNoPostponedHeartbeat: a heartbeat that has waited is sent only if it is still due.
func TestRemovedServerGetsNoPostponedHeartbeat(t *testing.T) {
	followedCluster(t, func(t *testing.T, boxes []*box, log *heartbeatLog) {
		if err := boxes[0].node.RemoveServer(t.Context(), boxes[1].id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * idlePause) // why-sleep: virtual time
		if heartbeats, _ := log.take(); len(heartbeats) > 0 {
			t.Errorf("the removed server got %d heartbeats", len(heartbeats))
		}
	})
}

// TestFormerLeaderSendsNoPostponedHeartbeat: such a heartbeat could delay the next election.
func TestFormerLeaderSendsNoPostponedHeartbeat(t *testing.T) {
	followedCluster(t, func(t *testing.T, boxes []*box, log *heartbeatLog) {
		if err := boxes[0].node.Transfer(t.Context(), boxes[1].id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * idlePause) // why-sleep: virtual time
		if heartbeats, _ := log.take(); len(heartbeats) > 0 {
			t.Errorf("the new leader got %d heartbeats", len(heartbeats))
		}
	})
}

// TestOnlyDroppedHeartbeatsAreRecognized: raft's reports of real failures stay in the log.
func TestOnlyDroppedHeartbeatsAreRecognized(t *testing.T) {
	for err, want := range map[error]bool{
		errHeartbeatDropped: true, fmt.Errorf("send: %w", context.DeadlineExceeded): false, errors.New("refused"): false,
	} {
		if got := IsDroppedHeartbeat([]any{"peer", raft.ServerID("a"), "error", err}); got != want {
			t.Errorf("%v: got %t, want %t", err, got, want)
		}
	}
}

// TestFailedFollowerIsNoticedAtRest: the timer of Stuck starts with the next message.
func TestFailedFollowerIsNoticedAtRest(t *testing.T) {
	failures := map[string]struct {
		fail    func(b *box)
		timeout time.Duration // until a message to the follower fails
	}{
		"ended":  {(*box).kill, 0},
		"silent": {func(b *box) { b.lan.cutOff(b.id, true) }, messageTimeout},
	}
	for name, failure := range failures {
		t.Run(name, func(t *testing.T) {
			atRest(t, func(t *testing.T, boxes []*box) {
				lead, began := boxes[0].node, time.Now()
				failure.fail(boxes[1])
				until(t, time.Minute, "the follower is stuck", func() bool { return lead.Stuck(boxes[1].id) })
				if took, want := time.Since(began), idlePause+failure.timeout+DefaultTiming.Hung+pollStep; took > want {
					t.Errorf("it was noticed after %s, want at most %s", took, want)
				}
			})
		})
	}
}

// TestRestartedFollowerCatchesUpAtRest: the follower restarts between two messages, so that none of them
// fails. It still needs the commit index.
func TestRestartedFollowerCatchesUpAtRest(t *testing.T) {
	atRest(t, func(t *testing.T, boxes []*box) {
		boxes[1].kill()
		boxes[1].start()
		checkCatchUp(t, boxes[1], 1, idlePause)
	})
}

// TestReturningFollowerCatchesUpAtRest: the follower has missed an entry.
func TestReturningFollowerCatchesUpAtRest(t *testing.T) {
	atRest(t, func(t *testing.T, boxes []*box) {
		boxes[1].kill()
		mustAdmit(t, boxes[0], 11)
		time.Sleep(2 * time.Second) // why-sleep: virtual time
		boxes[1].start()

		// At most six requests have failed, after which raft waits this much longer.
		const backoff = 160 * time.Millisecond
		checkCatchUp(t, boxes[1], 2, idlePause+backoff)
		if boxes[0].node.transport.isFailing(boxes[1].id) {
			t.Error("the follower still counts as failing")
		}
	})
}

func checkCatchUp(t *testing.T, b *box, joinTokens int, limit time.Duration) {
	t.Helper()
	began := time.Now()
	until(t, time.Minute, "the follower has caught up", func() bool { return b.node.Resumed() && b.joinTokens() == joinTokens })
	if took := time.Since(began); took > limit+pollStep {
		t.Errorf("it took %s, want at most %s", took, limit)
	}
	synctest.Wait()
}

// TestIdleFollowerSleepsUntilLeaderIsSilent: the check of the leader is due exactly when the leader has
// been silent for the limit, and at no time before.
func TestIdleFollowerSleepsUntilLeaderIsSilent(t *testing.T) {
	atRest(t, func(t *testing.T, boxes []*box) {
		// This node has its own channels, so that it does not compete with the follower's watchLeader.
		n := &Node{cfg: boxes[1].node.cfg, raft: boxes[1].node.raft, handled: make(chan struct{}, 1)}
		limit, checked := DefaultTiming.Heartbeat/leaderCheckDivisor, make(chan time.Duration, 1)
		go func() {
			n.awaitLeaderCheck(t.Context(), boxes[0].id, limit, true)
			checked <- n.measureSilence()
		}()

		for i := range 200 {
			boxes[0].lan.cutOff(boxes[1].id, i >= 150)
			task.Poke(n.handled)
			time.Sleep(limit / 10) // why-sleep: virtual time
		}
		if silence := <-checked; silence != limit {
			t.Errorf("the leader was checked after a silence of %s, want %s", silence, limit)
		}
	})
}
