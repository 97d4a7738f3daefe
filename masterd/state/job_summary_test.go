package state_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestLongSummaryIsShortened: the state accepts a job about the node with the longest name,
// at every feature level.
func TestLongSummaryIsShortened(t *testing.T) {
	l := statetest.New(t)
	text := "NODE_SET_PARAMS(" + strings.Repeat("n", 253) + ")"
	for _, level := range []int{1, cluster.FeatureLevel} {
		if level > 1 {
			l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
		}
		id := l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(`{}`)}, Summary: []string{text}}).JobID
		got := l.S.Jobs[id].Summary[0]
		if got != l.S.Summary(text) || level > 1 && got != text || level == 1 && (len(got) != state.MaxSummary || !strings.HasSuffix(got, "n…)")) {
			t.Errorf("level %d: %d bytes: %s", level, len(got), got)
		}
	}
}

// TestG4FullQueueTakesRevocations: a full queue still accepts jobs that take a role away.
// Other jobs must wait.
func TestG4FullQueueTakesRevocations(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	for range state.MaxActiveJobs {
		submit(l, 1)
	}
	for op, want := range map[string]bool{
		`"OP_ID":"OP_NODE_REMOVE"`:                                   true,
		`"OP_ID":"OP_NODE_SET_PARAMS","offline":true`:                true,
		`"OP_ID":"OP_NODE_SET_PARAMS","drained":true`:                true,
		`"OP_ID":"OP_NODE_SET_PARAMS","master_candidate":false`:      true,
		`"OP_ID":"OP_NODE_SET_PARAMS","master_capable":false`:        true,
		`"OP_ID":"OP_CLUSTER_ADMIN","remove":true`:                   true,
		`"OP_ID":"OP_CLUSTER_ADMIN","remove_ssh":["all"]`:            true,
		`"OP_ID":"OP_CLUSTER_ADMIN","new":true`:                      false,
		`"OP_ID":"OP_NODE_SET_PARAMS","master_candidate":true`:       false,
		`"OP_ID":"OP_CLUSTER_VERIFY","master_candidate":false`:       false,
		`"OP_ID":"OP_NODE_SET_PARAMS","offline":"true","force":true`: false,
	} {
		c := state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(fmt.Sprintf("{%s}", op))}, Summary: []string{"x"}}
		if _, err := l.Try(state.KindJobSubmit, c); (err == nil) != want || err != nil && code(err) != cluster.CodeBusy {
			t.Errorf("%s: %v", op, err)
		}
	}
}
