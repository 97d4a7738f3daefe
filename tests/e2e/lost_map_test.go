package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG4RevokedKeyStaysOutAfterRestart: a node enforces a removal that its disk does not keep, and
// restarts within the lease while it is cut off.
func TestG4RevokedKeyStaysOutAfterRestart(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	if st, err := w.State(w.Ctx); err != nil || !st.Namespaces {
		t.Skipf("no network namespaces here: %v", err)
	}

	var cluster struct {
		Lease int `json:"lease_seconds"`
	}
	w.Check(json.Unmarshal([]byte(w.admin(0, "gnt-cluster", "map", "--json").Stdout), &cluster))
	w.undo(fmt.Sprintf("gnt-cluster modify --map-lease=%ds", cluster.Lease))
	w.admin(0, "gnt-cluster", "modify", "--map-lease=10m")
	alice, bob := w.hire("alice"), w.hire("bob")
	w.WaitUntilIdle()

	n := w.FindNode("node4")
	maps, saved := paths.Layout{Root: n.Root}.MapDir(), filepath.Join(t.TempDir(), "map")
	w.WantExit(0, "node4", "cp", "-a", maps, saved)
	w.admin(0, "gnt-cluster", "admin", "remove", "bob")

	w.Check(w.Partition(w.Ctx, "node4"))
	w.Check(w.Stop(w.Ctx, "node4"))
	w.WantExit(0, "node4", "rm", "-r", maps)
	w.WantExit(0, "node4", "cp", "-a", saved, maps)
	w.Check(w.Start(w.Ctx, "node4"))
	w.revive(n, lab.Masterd)
	w.revive(n, lab.Noded)

	w.WaitUntil("masterd has got the stored map from noded", func(ctx context.Context) error {
		_, metrics, err := page(ctx, n, masterdMonitor, "/metrics")
		if err == nil && strings.Contains(metrics, "\nrolekey_map_version 0\n") {
			err = errors.New("it has no map")
		}
		return err
	})
	w.comesIn(alice, "node4", "node4")
	w.staysOut(bob, "node4", "node4")

	w.Check(w.Heal(w.Ctx))
	w.WaitUntilIdle()
	w.staysOut(bob, "node5", "node4")
}
