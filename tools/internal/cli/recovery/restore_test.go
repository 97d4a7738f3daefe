package recovery

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/backup"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

// TestRestoreNamesPeople: a restore brings back the CA of the backup, which workstations may have replaced.
func TestRestoreNamesPeople(t *testing.T) {
	b := rapitest.New(t, 2)
	b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{
		Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: b.Now().Add(time.Hour).Truncate(time.Second),
	})
	s, _ := b.State()
	var said strings.Builder
	a := &core.App{Out: &said, Err: &said, Notes: &said, Now: b.Now}
	printRestore(a, &backup.Backup{State: s}, rpc.RestoreRequest{}, rpc.RecoverReply{Node: "spare.lab.test"})
	if !strings.Contains(said.String(), "\n  bob: get /var/lib/rolekey/node/ca.pem of spare.lab.test") {
		t.Error(said.String())
	}
}
