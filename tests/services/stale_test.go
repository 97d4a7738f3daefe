package services

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
)

// listsNginx reports whether the remaining access has an entry stale-crl for nginx.
func (w *world) listsNginx() bool {
	w.T.Helper()
	r, err := w.Sh(w.Ctx, master, "gnt-cluster", "remaining", "--json")
	w.Check(err)
	var list wire.Remaining
	w.Check(json.Unmarshal([]byte(r.Stdout), &list))

	return slices.ContainsFunc(list.Remaining, func(e remaining.Entry) bool {
		return e.Reason == remaining.StaleCRL && strings.Contains(e.Detail, "nginx.service")
	})
}

// wantListedUntil checks that nginx accepts the client's revoked certificate in the folder loot, and is
// listed. After the shell command repair on the server, nginx must refuse it and leave the list.
func (w *world) wantListedUntil(repair, loot string) {
	w.T.Helper()
	isListed := w.listsNginx()
	if r := w.visit(client, loot); r.Web.Served != 1 || !isListed {
		w.T.Errorf("nginx answers the revoked certificate with %+v, and is listed: %t; want it served and listed", r.Web, isListed)
	}

	w.sh(server, repair)
	w.WaitUntil("nginx leaves the list", func(context.Context) error {
		if w.listsNginx() {
			return fmt.Errorf("it is listed after %q", repair)
		}
		return nil
	})
	w.revoked(client, loot)
}

// TestIgnoredReloadIsListed: the running nginx refuses a configuration with a port that is taken, but
// its reload succeeds. Only the handshake shows that it loads nothing.
func TestIgnoredReloadIsListed(t *testing.T) {
	w := up(t)
	w.grants(strings.Replace(lasting(30), `reload = "nginx.service"`, "reload = \"nginx.service\"\ncheck = \"localhost:443\"", 1))
	w.complete()
	loot := w.steal(client, "app")

	const config = "/etc/nginx/conf.d/taken.conf"
	w.write(server, config, "server { listen 5432; }\n") // PostgreSQL has this port
	w.RunOnMaster("gnt-cluster", "grants", "renew", "web")
	w.WaitUntil("the handshake shows the earlier certificate", func(ctx context.Context) error {
		s, err := w.status(ctx)
		if text := fmt.Sprint(s); err == nil && !strings.Contains(text, "presents an earlier certificate") {
			return fmt.Errorf("the status is %s", text)
		}
		return err
	})

	w.RunOnMaster("gnt-node", "remove-tags", client, "app")
	w.wantListedUntil("rm "+config+" && systemctl reload nginx", loot)
}

// TestUnwrittenListIsListed: the server's node cannot write the new revocation list.
func TestUnwrittenListIsListed(t *testing.T) {
	w := up(t)
	loot := w.steal(client, "app")

	dir := grantDir("")
	w.sh(server, "mount --bind "+dir+" "+dir+" && mount -o remount,bind,ro "+dir)
	w.WantExit(3, master, "gnt-node", "remove-tags", client, "app")
	w.wantListedUntil("umount -l "+dir, loot)
}
