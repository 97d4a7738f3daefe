package noded

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/rpc"
)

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
			{"news", nil, rung, statusRest},
			{"change", rung, nil, 0},
			{"both", rung, rung, 0},
		} {
			began := time.Now()
			if err := awaitStatusChange(t.Context(), c.changed, c.news, func() time.Duration { return statusRest }); err != nil || time.Since(began) != c.want {
				t.Errorf("%s: waited %v, want %v; %v", c.name, time.Since(began), c.want, err)
			}
		}
	})
}
