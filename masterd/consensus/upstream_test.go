package consensus

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// These tests meet open bugs of hashicorp/raft; see DEPENDENCIES.rst.

// TestTermNeverGoesBack: a heartbeat of a new term is still being stored when a vote is requested for the
// term after it (hashicorp/raft#695).
func TestTermNeverGoesBack(t *testing.T) {
	cluster3(t, func(t *testing.T, b []*box) {
		old, lead, voter := b[0], b[1], b[2]
		voter.lan.cutOff(voter.id, true)
		if err := old.node.Transfer(t.Context(), lead.id); err != nil {
			t.Fatal(err)
		}
		mustAdmit(t, leaderOf(t, lead), 6)
		term := lead.node.Term()
		heartbeat := encodeMessage(t, &raft.AppendEntriesRequest{RPCHeader: lead.node.buildHeader(), Term: term}, nil)
		request := &raft.RequestVoteRequest{RPCHeader: old.node.buildHeader(), Term: term + 1, LeadershipTransfer: true}
		request.LastLogIndex, request.LastLogTerm = old.node.lastEntry()

		voter.disk.delay.Store(int64(20 * time.Millisecond))
		handled := make(chan error)
		go func() {
			_, err := handle(t.Context(), voter.node, lead.id, MessageAppendEntries, heartbeat)
			handled <- err
		}()
		time.Sleep(10 * time.Millisecond) // why-sleep: virtual time
		answer, err := handle(t.Context(), voter.node, old.id, MessageRequestVote, encodeMessage(t, request, nil))
		var vote raft.RequestVoteResponse
		if err := errors.Join(err, json.Unmarshal(answer, &vote), <-handled); err != nil || !vote.Granted {
			t.Fatalf("vote %+v: %v", vote, err)
		}
		voter.disk.delay.Store(0)
		if stored, _ := voter.disk.GetUint64([]byte(keyTerm)); stored != term+1 || voter.node.Term() != term+1 {
			t.Errorf("after a vote in term %d the term is %d, and %d on disk", term+1, voter.node.Term(), stored)
		}
		time.Sleep(time.Second) // why-sleep: virtual time, for the writes that have begun
	})
}

// TestHungTransferEndsTheLeader: after two or three transfers to a voter that rejects entries, raft
// refuses all proposals (hashicorp/raft#696). A transfer hangs if the request of an earlier one still fills
// the channel to the replication loop, which may take the first request before it gets stuck.
func TestHungTransferEndsTheLeader(t *testing.T) {
	cluster3(t, func(t *testing.T, b []*box) {
		lead, full := b[0], b[1]
		full.disk.isFull.Store(true)
		mustAdmit(t, lead, 6)
		for range 3 {
			if err := lead.node.Transfer(t.Context(), full.id); err == nil {
				t.Fatal("a voter with a full disk has taken over")
			}
			synctest.Wait() // raft reports a failed transfer before it ends it, and meanwhile refuses the next
		}
		select {
		case <-lead.fatal:
		case <-time.After(30 * time.Second):
			t.Error("the leader does not ask for its restart")
		}
	})
}
