package vcluster

import (
	"encoding/json"
	"sync"
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// TestRequestTwice: a client that got no answer has sent its request again, and the first one arrives, too.
// There is one job. A client that uses an ID several times gets a job each time.
func TestRequestTwice(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		m, request := c.Master(), rpc.NewRequestID()
		submit := func(ch Change) int64 {
			body, err := json.Marshal(ch)
			c.must(err)
			id, err := m.Masterd().Submit(t.Context(), []json.RawMessage{body}, []string{"change"}, "client", request)
			c.must(err)
			return id
		}
		off, on := Offline(c.Node(3), true), Offline(c.Node(3), false)
		if one, two := submit(off), submit(off); one == two {
			t.Errorf("job %d twice", one)
		}
		request = rpc.NewRequestID()
		if id, err := m.Masterd().Submitted(t.Context(), "client", request); err != nil || id != 0 { // the repeated one
			t.Fatal(id, err)
		}
		ids := make([]int64, 5)
		var all sync.WaitGroup
		for i := range ids {
			all.Go(func() { ids[i] = submit(off) })
		}
		all.Wait()
		for _, id := range ids {
			if id != ids[0] {
				t.Errorf("there are several jobs: %v", ids)
			}
		}
		c.Job(ids[0])
		c.Must(on)
	})
}
