package rapi_test

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
)

// listingBackend has one entry of bob with each severity, whose ID is the severity.
type listingBackend struct {
	*rapitest.Backend
	refreshed int
}

func (b *listingBackend) RefreshRemaining(context.Context) (remaining.List, error) {
	b.refreshed++
	return b.Remaining()
}

func (b *listingBackend) Remaining() (list remaining.List, err error) {
	s, err := b.State()
	for _, severity := range []remaining.Severity{remaining.Open, remaining.Waiting, remaining.Listed} {
		if err == nil && !slices.Contains(s.Revocations.Dismissed, string(severity)) {
			list = append(list, remaining.Entry{
				ID: string(severity), Holder: remaining.Holder{Kind: remaining.Person, Name: "bob"}, Credential: remaining.SSHKey, Keys: []string{"SHA256:bob"},
				Node: "node2.lab.test", Reason: remaining.Offline, Severity: severity, Detail: "about bob", Remedy: "noded deny bob",
			})
		}
	}
	return list, err
}

func TestDismissRemaining(t *testing.T) {
	b, path := newBench(t, 2), filepath.Join(t.TempDir(), "masterd.sock")
	rapitest.ServeUnix(t, path, rapi.New(&listingBackend{Backend: b.Backend}, b.Now))
	b.dial(func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, path) })
	const dismiss = "/2/remaining/dismiss"
	b.refuse("POST", dismiss, `{"ids":[]}`, http.StatusBadRequest)
	b.refuse("POST", dismiss, `{"ids":["listed","open"]}`, http.StatusConflict)
	b.refuse("POST", dismiss, `{"ids":["listed","other"]}`, http.StatusNotFound)
	for _, c := range []struct {
		query           string
		dismissed, left int
	}{{"?dry-run=1", 2, 3}, {"", 2, 1}, {"", 0, 1}} {
		var done wire.RemainingDismissed
		var list wire.Remaining
		b.want("POST", dismiss+c.query, `{"ids":["listed","waiting"]}`, &done)
		if b.want("GET", "/2/remaining", "", &list); len(done.Dismissed) != c.dismissed || len(list.Remaining) != c.left {
			t.Errorf("%+v: dismissed %v, left %v", c, done, list)
		}
	}
}

// TestRemainingOverNetwork: only administrators see people and make the master ask the nodes,
// and nobody dismisses.
func TestRemainingOverNetwork(t *testing.T) {
	rapi.FastHashes(t)
	r := newRemote(t, 2)
	b := &listingBackend{Backend: r.Backend}
	r.h = rapi.NewRemote(b, r.Now, rapi.NewLogins(r.State, func() time.Time { return r.clock }).Identify, func(audit.Event) {})
	for _, p := range []cluster.Permission{cluster.PermissionRead, cluster.PermissionWrite, cluster.PermissionAdmin} {
		user, isAdmin := string(p), p == cluster.PermissionAdmin
		r.user(user, "a password", p)
		got := r.call("GET", "/2/remaining", "", user, "a password")
		if text := got.Body.String(); got.Code != http.StatusOK || strings.Contains(text, "bob") != isAdmin || strings.Count(text, `"node":"node2`) != 3 || (b.refreshed > 0) != isAdmin {
			t.Errorf("%s: %d refreshes, status %d: %s", p, b.refreshed, got.Code, text)
		}
		if got := r.call("POST", "/2/remaining/dismiss", `{"ids":["listed"]}`, user, "a password"); got.Code != http.StatusForbidden {
			t.Errorf("%s dismisses: %d", p, got.Code)
		}
	}
}
