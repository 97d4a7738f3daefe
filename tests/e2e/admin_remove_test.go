package e2e

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"filippo.io/age"

	"rolekey/internal/paths"
	"rolekey/tests/harness/suite"
)

// TestHooksVetoRemovalOnTheSocket: DELETE /2/administrators/NAME obeys a script as gnt-cluster
// admin remove does, and answers after the commit.
func TestHooksVetoRemovalOnTheSocket(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	id, err := age.GenerateX25519Identity()
	w.Check(err)
	w.undo("gnt-cluster admin remove --yes-do-it vetoed")
	w.admin(0, "gnt-cluster", "admin", "add", "vetoed", "--recipient", id.Recipient().String())
	master := w.FindMaster()
	w.hook(master, "cluster-modify-pre.d", "check", "echo not today; exit 1")
	socket := paths.Layout{Root: w.FindNode(master).Root}.MasterdSock()
	dial := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return paths.DialUnix(ctx, socket) }}
	defer dial.CloseIdleConnections()
	remove := func(query string, status int, answer string) {
		r, err := http.NewRequestWithContext(w.Ctx, http.MethodDelete, "http://masterd/2/administrators/vetoed?force=1"+query, nil)
		w.Check(err)
		resp, err := dial.RoundTrip(r)
		w.Check(err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		w.Check(err)
		isListed := strings.Contains(w.admin(0, "gnt-cluster", "admin", "list").Stdout, "vetoed")
		if resp.StatusCode != status || !strings.Contains(string(text), answer) || isListed == (status == http.StatusOK) {
			t.Errorf("%q: status %d, %s; listed: %v", query, resp.StatusCode, text, isListed)
		}
	}
	remove("", http.StatusConflict, "not today")
	remove("&ignore-hooks=1", http.StatusOK, "null")
}
