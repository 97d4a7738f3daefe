package apiclient

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"rolekey/masterd/rapi/wire"
)

// TestJobOutlivesItsServer: over the network, a command follows its job on the next
// candidate, which may not have the job at first.
func TestJobOutlivesItsServer(t *testing.T) {
	serve := func(gone bool) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if gone {
				panic(http.ErrAbortHandler)
			}
			_ = json.NewEncoder(w).Encode(wire.WaitReply{JobInfo: []json.RawMessage{[]byte(`"success"`)}})
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	c := &Client{remote: true, candidates: []string{serve(true), serve(false)}}
	c.answered.Store(true)
	c.base = c.candidates[0]
	var reply *wire.WaitReply
	if err := c.PollJob(t.Context(), "/2/jobs/1/wait", nil, &reply, true); err != nil || reply == nil || c.base != c.candidates[1] {
		t.Errorf("%+v, %v, at the end from %s", reply, err, c.base)
	}
}
