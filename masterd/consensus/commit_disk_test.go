package consensus

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// reportingDisk reports a problem while its log takes no entry, as a Store does.
type reportingDisk struct{ *hangDisk }

func (d reportingDisk) Problem() string {
	if d.isFull.Load() {
		return "full"
	}
	return ""
}

func TestFailedCommitPointsToDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := founded(t, newLAN())
		b.kill()
		n, err := Open(context.Background(), Config{
			ID: b.id, Logs: b.disk, Stable: reportingDisk{b.disk}, Snapshots: b.snaps, Sender: port{b.lan, b.id}, Hooks: b.lan.hooks,
			Logger: hclog.NewNullLogger(), Fatal: func(err error) { t.Error(err) },
		})
		if err != nil {
			t.Fatal(err)
		}
		b.node = n // for the cleanup
		until(t, 10*time.Second, "the node leads again", func() bool { return n.Leads() && n.Barrier(t.Context()) == nil })

		b.disk.isFull.Store(true)
		change := state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(200))}}
		_, err = n.Propose(t.Context(), state.KindParamsChange, change, meta())
		if cluster.CodeOf(err) != cluster.CodeInternal || !strings.Contains(err.Error(), "gnt-cluster status") {
			t.Errorf("the error does not point to the disk: %v", err)
		}
	})
}
