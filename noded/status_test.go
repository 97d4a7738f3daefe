package noded

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

func TestStatusNamesTheCluster(t *testing.T) {
	t.Parallel()
	w, h := founded(t)
	for _, name := range []cluster.Name{"dev.example", "renamed.example"} {
		w.settle(candmap.Settings{Name: name}, func(*candmap.Map) {})
		w.mustPush(h.member().id.Node)
		var s rpc.LocalStatusReply
		if err := h.local.Do(t.Context(), http.MethodGet, rpc.LocalStatus, nil, &s); err != nil {
			t.Fatal(err)
		}
		if s.ClusterName != name || s.State != "member" || s.Role != "master" || s.Master != h.name {
			t.Errorf("status %+v, want the master of %s", s, name)
		}
	}
}

func TestStatusLine(t *testing.T) {
	for want, s := range map[string]rpc.LocalStatusReply{
		"in no cluster: gnt-cluster init":                                         {State: "none"},
		"joining; problem: interrupted":                                           {State: "joining", Problem: "interrupted"},
		"node1.example of cluster 00000000-0000-0000-0000-000000000000: starting": {State: "member", Name: "node1.example"},
		": regular; problem: stale":                                               {State: "member", Role: "regular", Problem: "stale"},
	} {
		if got := statusLine(s); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestStatusLagsOnlyBehindNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rung := make(chan struct{})
		close(rung)
		for _, c := range []struct {
			name          string
			changed, news <-chan struct{}
			want          time.Duration
		}{
			{"news", nil, rung, statusDelay},
			{"change", rung, nil, 0},
			{"both", rung, rung, 0},
		} {
			began := time.Now()
			if err := awaitStatusChange(t.Context(), c.changed, c.news, func() time.Duration { return statusDelay }); err != nil || time.Since(began) != c.want {
				t.Errorf("%s: waited %v, want %v; %v", c.name, time.Since(began), c.want, err)
			}
		}
	})
}

// TestReady: a node is ready while it holds a complete and fresh map.
func TestReady(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.masterd.start()
	h.up()
	wantCode(t, "in no cluster", h.d.ready(), cluster.CodeNoMap)
	if _, err := h.init(initRequest(h)); err != nil {
		t.Fatal(err)
	}
	if err := h.d.ready(); err != nil {
		t.Errorf("founded: %v", err)
	}
	h.up()
	wantCode(t, "started again, and nothing heard", h.d.ready(), cluster.CodeMapStale)
}
