package e2e

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestStory: root's access follows a promotion, a renewal of all keys and a demotion, and verify
// agrees after each of them.
func TestStory(t *testing.T) {
	w := rested(t)
	w.lengthenLease()
	former := w.promoteRenewDemote()
	w.refused(former.Caller(former.Candidate), w.Noded(w.FindNode("node2")), "/v1/state", "not_in_map")
}

// TestStoryWithRaceDetector adds a person's removal and a failover, with programs that report data
// races. A command that finds one fails by its exit code.
func TestStoryWithRaceDetector(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "gcc")
	requireCluster(t)
	bin := checkout.RacePrograms.MustBuild(t)
	info, err := buildinfo.ReadFile(filepath.Join(bin, "noded"))
	if err != nil || !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Fatalf("noded has no race detector: %v", err)
	}
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	c, err := lab.Up(t.Context(), lab.Config{Nodes: 4, CandidatePoolSize: 3, MapLease: 30 * time.Second, Bin: bin, Progress: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	w := open(t, c.Dir())
	defer w.wantNoDataRace()
	w.WaitUntilIdle()
	w.promoteRenewDemote()

	key := filepath.Join(t.TempDir(), "bob")
	w.script(w.FindMaster(), "ssh-keygen -q -t ed25519 -N '' -f "+key)
	w.admin(0, "gnt-cluster", "admin", "add", "bob", "--ssh-key", key+".pub")
	w.Check(w.LoginWith(w.Ctx, key, w.FindNode("node4"), w.FindNode("node2")))
	w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "bob")
	w.Check(kit.ShutOut(w.LoginWith(w.Ctx, key, w.FindNode("node4"), w.FindNode("node2"))))

	w.admin(0, "gnt-cluster", "master-failover", "--to", w.pickOtherCandidate().Name)
	w.VerifyCluster()
}

// promoteRenewDemote makes node4 a candidate for the time of a renewal. It returns the keys that
// the node had last.
func (w *world) promoteRenewDemote() *kit.Loot {
	w.T.Helper()
	n, other := w.FindNode("node4"), w.FindNode("node2")
	w.Check(kit.ShutOut(w.Login(w.Ctx, n, other)))

	w.admin(0, "gnt-node", "promote", n.Name)
	w.VerifyCluster()
	w.Check(w.Login(w.Ctx, n, other))
	first := w.rob(n.Name)

	w.admin(0, "gnt-cluster", "renew-crypto", "--all", "--force")
	w.VerifyCluster()
	w.Check(w.Login(w.Ctx, n, other))
	renewed := w.rob(n.Name)
	if bytes.Equal(first.SSHKey, renewed.SSHKey) {
		w.T.Error("the renewal has left the SSH key as it was")
	}

	w.admin(0, "gnt-node", "demote", n.Name)
	for _, copied := range []*kit.Loot{first, renewed} {
		key := filepath.Join(w.T.TempDir(), "copy")
		w.Check(os.WriteFile(key, copied.SSHKey, 0o600))
		w.Check(kit.ShutOut(w.LoginWith(w.Ctx, key, n, other)))
	}
	w.VerifyCluster()
	return renewed
}

// wantNoDataRace stops all daemons, so that their shutdown is checked too, and reads their logs.
func (w *world) wantNoDataRace() {
	w.T.Helper()
	for _, n := range w.ListNodes() {
		w.Check(w.Stop(w.Ctx, n.Name))
		for _, daemon := range []string{lab.Noded, lab.Masterd} {
			log, err := os.ReadFile(n.Log(daemon))
			w.Check(err)
			if i := bytes.Index(log, []byte("WARNING: DATA RACE")); i >= 0 {
				w.T.Errorf("%s on %s:\n%.8000s", daemon, n.Name, log[i:])
			}
		}
	}
}
