package consensus

import (
	"context"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// returningPeer refuses connections while isDown is set, and otherwise accepts every message.
type returningPeer struct{ isDown bool }

func (p *returningPeer) Send(context.Context, raft.ServerID, string, []byte) ([]byte, error) {
	if p.isDown {
		return nil, syscall.ECONNREFUSED
	}
	return []byte(`{"Success":true}`), nil
}

// TestSnapshotIsReadOnlyForAnsweringPeer also checks that the first attempt after the peer's return
// succeeds, although raft has not sent a heartbeat since.
func TestSnapshotIsReadOnlyForAnsweringPeer(t *testing.T) {
	peer := &returningPeer{isDown: true}
	tr := NewTransport("me", peer)
	data := strings.NewReader("abc")
	var resp raft.InstallSnapshotResponse

	err := tr.InstallSnapshot("p", "p", &raft.InstallSnapshotRequest{Size: 3}, &resp, data)
	if err == nil || data.Len() != 3 {
		t.Errorf("peer is down: error %v and %d unread bytes, want an error and 3", err, data.Len())
	}

	peer.isDown = false
	err = tr.InstallSnapshot("p", "p", &raft.InstallSnapshotRequest{Size: 3}, &resp, data)
	if err != nil || !resp.Success || data.Len() != 0 {
		t.Errorf("peer is back: error %v, success %t and %d unread bytes, want success and 0", err, resp.Success, data.Len())
	}
}
