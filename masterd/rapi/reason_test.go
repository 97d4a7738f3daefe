package rapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
)

// callerRecorder remembers for whom the queue was last drained.
type callerRecorder struct {
	*rapitest.Backend
	caller audit.Caller
}

func (b *callerRecorder) DrainQueue(ctx context.Context, _ bool, _, _ string) error {
	b.caller = audit.CallerOf(ctx)
	return nil
}

func TestReasonAndAddressReachTheCommand(t *testing.T) {
	b := &callerRecorder{Backend: newStaffed(t).Backend}
	var called audit.Event
	identify := func(*http.Request) (rapi.Caller, error) {
		return rapi.Caller{Actor: "user ops (RAPI)", Permission: cluster.PermissionWrite}, nil
	}
	api := rapi.NewRemote(b, b.Now, identify, func(e audit.Event) { called = e })

	for given, want := range map[string]string{
		"ticket 4712":            "ticket 4712",
		"a\xffb\n":               "a\uFFFDb\n",
		strings.Repeat("€", 900): strings.Repeat("€", 85),
	} {
		r := httptest.NewRequest(http.MethodPut, "/2/queue?reason="+url.QueryEscape(given), strings.NewReader(`{"drained":true}`))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)

		if w.Code != http.StatusOK || b.caller.Reason != want || called.Reason != want || b.caller.Remote != r.RemoteAddr {
			t.Errorf("got %d %s, the command's caller %+v and the event %+v, want the reason %q", w.Code, w.Body, b.caller, called, want)
		}
	}
}

func TestOnlyAdminsSeeTheReasonOfAJob(t *testing.T) {
	r := newStaffed(t)
	id := r.queue("CLUSTER_VERIFY", `{"OP_ID":"OP_CLUSTER_VERIFY"}`)
	r.Do(state.KindJobUpdate, state.JobUpdate{ID: id, Status: state.JobSuccess, OpResult: []json.RawMessage{[]byte("true")}})
	s, err := r.State()
	if err != nil {
		t.Fatal(err)
	}
	s.Jobs[id].Reason = "ticket 4712"

	for _, path := range []string{"/2/jobs?bulk=1", fmt.Sprint("/2/jobs/", id)} {
		for user, want := range map[string]bool{"read": false, "write": false, "admin": true} {
			if status, text := r.as(user, "GET", path, ""); status != http.StatusOK || strings.Contains(text, "ticket 4712") != want {
				t.Errorf("%s for %s: got %d %s, want the reason: %v", path, user, status, text, want)
			}
		}
	}
}
