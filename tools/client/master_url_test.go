package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// threeCandidates answers as masterd does: a follower serves all reads but that of the grants' status.
type threeCandidates struct{}

const masterHost = "node3.example:5080"

func (threeCandidates) RoundTrip(q *http.Request) (*http.Response, error) {
	w, isMaster := httptest.NewRecorder(), q.URL.Host == masterHost
	switch {
	case q.URL.Path == "/2/info":
		fmt.Fprintf(w, `{"rolekey":{"ready":%t}}`, isMaster)
	case q.URL.Path == "/2/query/node":
		fmt.Fprint(w, `{"data":[[[0,"192.0.2.1"],[0,true]],[[0,"192.0.2.2"],[0,true]],[[0,"192.0.2.3"],[0,true]]]}`)
	case !isMaster && q.URL.Path == "/2/grants/status":
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(wire.Error{Code: w.Code, Reason: cluster.CodeNotMaster, Node: "node3.example", MasterURL: "https://" + masterHost})
	}
	return w.Result(), nil
}

func connectToSecond() *Client {
	c := &Client{base: "https://192.0.2.2:5080", remote: true, follows: true}
	c.http.Transport = threeCandidates{}
	return c
}

func TestFollowerLeadsToMasterURL(t *testing.T) {
	c := connectToSecond()
	if err := c.locateMaster(t.Context()); err != nil || c.base != "https://"+masterHost {
		t.Errorf("the client uses %s: %v", c.base, err)
	}
}

func TestSwitchReachesEveryCandidate(t *testing.T) {
	c := connectToSecond()
	c.discoverCandidates(t.Context())
	var visited []string
	for range 3 {
		c.switchCandidate()
		visited = append(visited, c.base)
	}
	if want := []string{"https://192.0.2.1:5080", "https://192.0.2.3:5080", "https://192.0.2.2:5080"}; !slices.Equal(visited, want) {
		t.Errorf("visited %v, want %v", visited, want)
	}
}
