package services

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/sync/errgroup"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/kit"
)

// usual are the grants at the beginning of each test. LIFE is the lifetime of all
// certificates: another one replaces them.
const usual = `[authority.services]
renew = "automatic"

[grant.web]
to = ["tag:server"]
certificate = "services"
use = ["server"]
lifetime = "LIFE"
reload = "nginx.service"

[grant.db]
to = ["tag:server"]
certificate = "services"
use = ["server"]
lifetime = "LIFE"
group = "postgres"
reload = "postgresql@15-main.service"

[grant.app]
to = ["tag:app"]
certificate = "services"
use = ["client"]
lifetime = "LIFE"

[grant.desk]
to = ["role:candidate"]
certificate = "services"
use = ["client"]
lifetime = "LIFE"
`

// lasting returns the usual grants with certificates for some days.
func lasting(days int) string { return strings.ReplaceAll(usual, "LIFE", fmt.Sprint(days, "d")) }

// rest brings the cluster into its usual state, and verifies it.
func (w *world) rest() {
	w.T.Helper()
	w.Check(w.Heal(w.Ctx))
	var g errgroup.Group
	for _, n := range []string{master, server, another, client} {
		g.Go(func() error { return w.Start(w.Ctx, n) })
	}
	w.Check(g.Wait())
	w.WaitUntil("the master is back in its place", func(ctx context.Context) error {
		name, err := w.Master(ctx)
		if err == nil && name != w.FindNode(master).Name {
			_, err = w.Must(ctx, 0, name, "gnt-cluster", "master-failover", "--to", master)
		}
		return err
	})
	first := !w.serves()
	if first {
		w.RunOnMaster("gnt-node", "add-tags", server, "server")
	}
	w.RunOnMaster("gnt-node", "add-tags", client, "app")
	for _, n := range []string{server, another} {
		w.RunOnMaster("gnt-node", "modify", "-C", "yes", n)
	}
	w.grants(lasting(30))
	if first {
		w.serve(server)
	}
	w.complete()
	w.settled()
}

// serves reports whether the servers have been started.
func (w *world) serves() bool {
	w.T.Helper()
	r, err := w.Sh(w.Ctx, server, "test", "-e", "/run/nginx.pid")
	w.Check(err)
	return r.Code == 0
}

// status returns what the nodes say of their grants.
func (w *world) status(ctx context.Context) (wire.GrantsStatus, error) {
	var s wire.GrantsStatus
	name, err := w.Master(ctx)
	if err != nil {
		return s, err
	}
	n, err := w.Node(ctx, name)
	if err != nil {
		return s, err
	}
	r := kit.NewRAPI(n)
	defer r.Close()
	err = r.Call(ctx, http.MethodGet, "/2/grants/status", nil, &s)
	return s, err
}

// complete waits until all nodes have their grants, all units are reloaded, and no rotation is going
// to replace the files.
func (w *world) complete() {
	w.T.Helper()
	w.WaitUntil("all nodes have their grants", func(ctx context.Context) error {
		s, err := w.status(ctx)
		for _, a := range s.Authorities {
			if a.Rotation != nil {
				err = errors.Join(err, errors.New(a.Rotation.String()))
			}
		}
		for _, n := range s.Nodes {
			if n.Error != "" || len(n.Reloads) > 0 {
				err = errors.Join(err, fmt.Errorf("%s: %s %v", n.Node, n.Error, n.Reloads))
			}
			for _, g := range n.Grants {
				if g.Status != "ok" {
					err = errors.Join(err, fmt.Errorf("%s: %s is %s: %s", n.Node, g.Name, g.Status, g.Problem))
				}
			}
		}
		return err
	})
}
