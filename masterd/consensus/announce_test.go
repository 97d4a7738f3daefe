package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestAnnounceCommitNeedsNoEntry: the followers apply at once, and nothing is written for that.
func TestAnnounceCommitNeedsNoEntry(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead := boxes[0]
		mustAdmit(t, lead, 10)
		last, began := lead.node.LastIndex(), time.Now()
		lead.node.AnnounceCommit(t.Context())
		synctest.Wait()
		for _, b := range boxes {
			if b.joinTokens() != 1 || b.node.LastIndex() != last {
				t.Errorf("%s has %d admissions and %d entries, want 1 and %d", b.id, b.joinTokens(), b.node.LastIndex(), last)
			}
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("it took %s of virtual time, in which messages take none", took)
		}
	})
}

// TestAnnounceCommitPassesSilentFollower: a follower that stores nothing delays no other one.
func TestAnnounceCommitPassesSilentFollower(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		boxes[0].lan.cutOff(boxes[1].id, true)
		mustAdmit(t, boxes[0], 10)
		ended := make(chan struct{})
		go func() { defer close(ended); boxes[0].node.AnnounceCommit(t.Context()) }()
		synctest.Wait()
		if boxes[1].joinTokens() != 0 || boxes[2].joinTokens() != 1 {
			t.Errorf("the followers have %d and %d admissions, want 0 and 1", boxes[1].joinTokens(), boxes[2].joinTokens())
		}
		<-ended
	})
}

// TestOnlyLeaderAnnouncesCommit: another server's message would count as a leader's.
func TestOnlyLeaderAnnouncesCommit(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		mustAdmit(t, boxes[0], 10)
		boxes[0].node.AnnounceCommit(t.Context())
		synctest.Wait()
		before, ended := boxes[0].lan.count(MessageAppendEntries), make(chan struct{})
		go func() { defer close(ended); boxes[1].node.AnnounceCommit(t.Context()) }()
		synctest.Wait()
		if sent := boxes[0].lan.count(MessageAppendEntries) - before; sent != 0 {
			t.Errorf("a follower sent %d messages", sent)
		}
		<-ended
	})
}

func mustAdmit(t *testing.T, lead *box, node int) {
	t.Helper()
	if _, err := lead.joinToken(t.Context(), node); err != nil {
		t.Fatal(err)
	}
}
