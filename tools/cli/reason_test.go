package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
)

func TestReasonIsSentAndShown(t *testing.T) {
	m := newMachine(t)
	m.b = rapitest.New(t, 3)
	m.ends(succeeds("null"))

	var sent atomic.Pointer[string]
	api := rapi.New(m.b, m.b.Now)
	rapitest.ServeUnix(t, m.at.MasterdSock(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			sent.Store(new(r.URL.Query().Get(wire.ReasonParameter)))
		}
		api.ServeHTTP(w, r)
	}))

	for given, want := range map[string]string{
		"ticket 4712 & more; 100%": "ticket 4712 & more; 100%",
		strings.Repeat("€", 50000): strings.Repeat("€", 85),
		"":                         "",
	} {
		m.want(Node, "add-tags", "--reason", given, "node2", "db")
		if got := *sent.Load(); got != want {
			t.Errorf("the master got the reason %q, want %q", got, want)
		}
	}

	s, err := m.b.State()
	if err != nil {
		t.Fatal(err)
	}
	s.Jobs[1].Reason = "ticket 4712"
	for _, out := range []string{m.want(Job, "info", "1"), m.run(Job, "info", "--json", "1").out, m.script(Job, "info", "1").out} {
		if !strings.Contains(out, "ticket 4712") {
			t.Errorf("gnt-job info lacks the reason:\n%s", out)
		}
	}
}
