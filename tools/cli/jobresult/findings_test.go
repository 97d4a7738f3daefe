package jobresult

import (
	"strings"
	"testing"
	"time"

	"rolekey/masterd/rapi/wire"
)

// While a node may trust the old map, more than its services is late, and the report must name the ends.
func TestLateServicesHideNoRemainingTrust(t *testing.T) {
	for left, want := range map[time.Duration]bool{-time.Hour: true, time.Hour: false} {
		end := time.Now().Add(left)
		n := wire.Unreachable{Node: "n3", Answer: "late", RPCUntil: &end, SSHUntil: &end, GrantsUntil: new(end.Add(24 * time.Hour))}
		if got := new(Job).hasOnlyLateServices(n); got != want {
			t.Errorf("with trust that ends in %v, only services are late: %t, want %t", left, got, want)
		}
	}
}

// A time that had passed when the master reported it is not printed as an expiry.
func TestEndedTrustHasNoDate(t *testing.T) {
	for name, c := range map[string]struct {
		answer      string
		masterAhead time.Duration
	}{
		"a node without certificates":     {answer: "disk full"},
		"a silent node, by release 0.6.0": {},
		"this machine's clock is behind":  {answer: "disk full", masterAhead: time.Hour},
	} {
		reported := time.Now().Add(c.masterAhead)
		j := Job{
			Progress:    []wire.Progress{{Time: reported, Text: "services: 2 of 3 nodes; n3"}},
			Unreachable: []wire.Unreachable{{Node: "n3", Answer: c.answer, RPCUntil: &reported, SSHUntil: &reported}},
		}

		inPipe := j.ListFindings()
		onTerminal, _ := j.condenseDownNodes(inPipe, inPipe)
		for _, f := range append(inPipe, onTerminal...) {
			if got := f.Subjects[0].Detail; strings.Contains(got, "expires") {
				t.Errorf("%s: got %q, want no expiry", name, got)
			}
		}
	}
}
