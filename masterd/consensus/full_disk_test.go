package consensus

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"rolekey/masterd/state/statetest"
)

// fullDisk refuses all writes.
type fullDisk struct{ *raft.InmemStore }

func (fullDisk) SetUint64([]byte, uint64) error { return syscall.ENOSPC }

// TestStartEndsOnFullDisk: a node that starts on a full disk waits for room, and can be stopped
// meanwhile.
func TestStartEndsOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLAN()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		disk := fullDisk{raft.NewInmemStore()}
		id := ServerID(statetest.ID(1), 1)
		_, err := Open(ctx, Config{
			ID: id, Logs: disk, Stable: disk, Snapshots: raft.NewInmemSnapshotStore(), Sender: port{l, id}, Hooks: l.hooks,
			Logger: hclog.NewNullLogger(), Fatal: func(err error) { t.Error(err) },
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("it ends with %v", err)
		}
	})
}
