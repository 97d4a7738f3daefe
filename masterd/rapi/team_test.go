package rapi_test

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/redact"
	"rolekey/masterd/state"
)

// lateBackend has a node that lacks the newest map.
type lateBackend struct{ listingBackend }

func (*lateBackend) ConfirmMap(context.Context) ([]state.Unreachable, error) {
	return []state.Unreachable{{Node: "node2.lab.test"}}, nil
}

func TestApplyTeam(t *testing.T) {
	b, path := newBench(t, 2), filepath.Join(t.TempDir(), "masterd.sock")
	rapitest.ServeUnix(t, path, rapi.New(&lateBackend{listingBackend{Backend: b.Backend}}, b.Now))
	b.dial(func(ctx context.Context) (net.Conn, error) { return paths.DialUnix(ctx, path) })
	const dana = `{"people":[{"name":"carol"},{"name":"dana","recipient":"age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"}]}`
	apply := func(body string) (plan wire.TeamPlan) {
		t.Helper()
		if got := b.ask("PUT", "/2/team", body); got.status != http.StatusOK || json.Unmarshal([]byte(got.text), &plan) != nil {
			t.Fatalf("%d %s", got.status, got.text)
		}
		return plan
	}
	b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	b.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "carol", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("c")), NotAfter: b.Now().AddDate(0, 0, 1)})
	b.refuse("PUT", "/2/team", `{"people":[]}`, http.StatusBadRequest)
	b.refuse("PUT", "/2/team", `{"version":"1",`+dana[1:], http.StatusConflict)

	exported := b.ask("GET", "/2/team", "").text
	if p := apply(exported); p.Changed || p.Job != 0 || len(p.Unreachable) != 1 || len(p.Remaining) != 3 {
		t.Errorf("an export: %+v", p)
	}
	p := apply(dana)
	if !p.Changed || p.Job == 0 || len(p.People) != 1 || p.People[0].Action != wire.TeamAdd {
		t.Fatalf("%+v", p)
	}
	if again := apply(exported); again.Changed || again.Job == 0 {
		t.Errorf("behind a job that changes the list: %+v", again)
	}
	s, _ := b.State()
	filter := redact.NewFilter(s)
	if shown, _ := json.Marshal(filter.HideInJob(s.Jobs[p.Job])); strings.Contains(string(shown)+filter.HideInLine("about dana"), "dana") {
		t.Errorf("a reader sees %s", shown)
	}
	for range 14 {
		apply(dana)
	}
	if got := b.ask("PUT", "/2/team", dana); got.status == http.StatusOK || !strings.Contains(got.text, "16 jobs wait") {
		t.Errorf("%d %s", got.status, got.text)
	}
}
