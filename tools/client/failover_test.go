package client

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestLostFailoverNeedsEvidence(t *testing.T) {
	defer func(old time.Duration) { ElectionLimit = old }(ElectionLimit)
	ElectionLimit = 0

	const three = `"n1.test","n2.test","n3.test"`
	for _, c := range []struct {
		before, after, voters string
		ready                 bool
		refusal               string
	}{
		{"n1.test", "n2.test", three, true, ""},
		{"n1.test", "n2.test", `"n2.test"`, true, ""},
		{"n1.test", "n2.test", `"n1.test","n2.test"`, true, "does not work without n1.test yet"},
		{"n1.test", "n2.test", three, false, "does not work without n1.test yet"},
		{"n1.test", "n1.test", three, true, "n1.test is still the master"},
		{"n1.test", "n3.test", three, true, "n3.test became master instead"},
		{"n2.test", "n2.test", three, true, "n2.test was already the master"},
	} {
		var failovers atomic.Int32
		url := serveAPI(t, func(w http.ResponseWriter, r *http.Request) {
			master := c.before
			if failovers.Load() > 0 {
				master = c.after
			}
			switch r.URL.Path {
			case "/2/failover":
				failovers.Add(1)
				loseAnswer(w, r)
			case "/2/info":
				fmt.Fprintf(w, `{"master":%q,"rolekey":{"self":%[1]q,"ready":%t,"voters":[%s],"map_epoch":1,"map_version":8}}`, master, c.ready, c.voters)
			case "/2/nodes/n2":
				fmt.Fprint(w, `{"name":"n2.test"}`)
			}
		})

		got, err := newListClient(t, url).FailOver(t.Context(), "n2")
		switch {
		case failovers.Load() != 1:
			t.Errorf("%+v: got %d failovers, want one", c, failovers.Load())
		case c.refusal == "" && (err != nil || got.Master != "n2.test" || got.Previous != "n1.test" || got.Version.String() != "1.8"):
			t.Errorf("%+v: got %+v and %v, want success", c, got, err)
		case c.refusal != "" && !strings.Contains(fmt.Sprint(err), c.refusal):
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
