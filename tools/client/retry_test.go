package client

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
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
			w.Header().Set(wire.MinLevelHeader, strconv.Itoa(cluster.MinFeatureLevel))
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

// An answer that is lost after a long election is followed up like any other.
func TestLateLostAnswerIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		elected := time.Now().Add(2 * SilenceLimit)
		wasRepeated := false
		err := Retry(t.Context(), func(repeated bool) error {
			wasRepeated = repeated
			if time.Now().Before(elected) {
				return MarkRetryable(errSilent, UnavailableLimit)
			}
			return &retryableError{error: io.EOF, within: SilenceLimit, unsure: true}
		})
		if took := time.Since(elected); err != io.EOF || !wasRepeated || took > SilenceLimit+2*maxRetryPause {
			t.Errorf("after %s: %v; repeated: %t", took, err, wasRepeated)
		}
	})
}
