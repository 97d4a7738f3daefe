package services

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/lab"
)

// TestFailedReload: a reload that fails is reported and repeated until it works, also by a
// noded that was restarted.
func TestFailedReload(t *testing.T) {
	w := up(t)
	w.sh(server, "touch /run/broken")
	w.T.Cleanup(func() { w.sh(server, "rm -f /run/broken") })
	r, err := w.Feed(w.Ctx, master, lasting(40), "gnt-cluster", "grants", "apply", "-")
	w.Check(err)
	if r.Code != 3 || !strings.Contains(r.Stderr, "the test wants this to fail") {
		t.Errorf("the command does not report it: %+v", r.Result)
	}
	s, err := w.status(w.Ctx)
	w.Check(err)
	if !slices.ContainsFunc(s.Nodes, func(n wire.NodeGrants) bool { return len(n.Reloads) == 2 }) {
		t.Errorf("the status does not show it: %+v", s)
	}
	w.Check(w.Kill(w.Ctx, server, lab.Noded))
	before := w.reloads(server)
	w.sh(server, "rm /run/broken")
	w.Check(w.Start(w.Ctx, server))
	w.complete()
	if w.reloads(server) == before {
		t.Error("a restarted noded has forgotten the reload")
	}
	w.welcome(client, grantDir("app"))
}

// TestWithoutMaster: services go on without any masterd, also for longer than the lease of
// the map, and when noded is restarted.
func TestWithoutMaster(t *testing.T) {
	w := up(t)
	apps := w.crowd(client, grantDir("app"))
	var g errgroup.Group
	for _, n := range []string{master, server, another, client} {
		g.Go(func() error { return w.Kill(w.Ctx, n, lab.Masterd) })
	}
	w.Check(g.Wait())
	w.WaitUntil("the server's node is stale", func(ctx context.Context) error {
		r, err := w.Sh(ctx, server, "noded", "status")
		if err == nil && !strings.Contains(strings.ToLower(r.Stdout), "stale") {
			err = errors.New(r.Stdout)
		}
		return err
	})
	for _, n := range []string{server, client} {
		w.Check(w.Kill(w.Ctx, n, lab.Noded))
	}
	w.welcome(client, grantDir("app"))
	for _, n := range []string{server, client} {
		w.Check(w.Start(w.Ctx, n))
	}
	apps.leave()
}
