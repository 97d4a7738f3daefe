package vcluster

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/probe"
	"rolekey/internal/testing/suite"
	"rolekey/pki"
)

// checkProbe does the same as noded probe, and compares the digest with the certificate on the disk.
func checkProbe(t *testing.T, from, to *Node, kind probe.Certificate, outcome probe.Outcome, code cluster.Code) {
	t.Helper()
	path := from.at.IdentityCert()
	if kind == probe.Candidate {
		path = from.at.CandidateCert()
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := pki.ParseCert(text)
	if err != nil {
		t.Fatal(err)
	}

	var got probe.Result
	err = from.local.Do(t.Context(), http.MethodPost, probe.Path, probe.Request{Node: to.Short()}, &got)
	want := probe.Result{
		Target:      probe.Target{Node: to.ID, Name: to.Name},
		Certificate: kind,
		Digest:      cluster.DigestOf(cert.Raw),
		Outcome:     outcome,
		Code:        code,
		Reason:      got.Reason,
	}
	if err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func checkProbeFails(t *testing.T, from *Node, to, want string) {
	t.Helper()
	err := from.local.Do(t.Context(), http.MethodPost, probe.Path, probe.Request{Node: to}, nil)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestProbeFollowsRole(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		n := c.Node(4)
		master := c.Master()
		checkProbeFails(t, n, "node9", "not known")

		c.Must(Candidate(n, true))
		checkProbe(t, n, master, probe.Candidate, probe.Accepted, "")
		checkProbe(t, n, n, probe.Candidate, probe.Accepted, "")

		c.Partition(n)
		checkProbe(t, n, master, probe.Candidate, probe.NoAnswer, "")
		c.Heal()
		c.Settle()

		c.Must(Candidate(n, false))
		checkProbe(t, n, master, probe.Identity, probe.Refused, cluster.CodeNotInMap)
		checkProbe(t, n, n, probe.Identity, probe.Refused, cluster.CodeNotInMap)
	})
}

func TestProbeDoesNotFallBack(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{}, func(t *testing.T, c *Cluster) {
		alice := c.Hire("alice")
		c.Lock(true)
		c.Await(Limit, c.following)
		n := c.other()

		start := n.StopMasterd()
		checkProbeFails(t, n, "node1", "masterd does not run")
		start()

		n.Reboot()
		c.Await(Limit, n.locked)
		checkProbeFails(t, n, "node1", "is locked")

		if err := n.Unlock(alice); err != nil {
			t.Fatal(err)
		}
		checkProbe(t, n, c.Master(), probe.Candidate, probe.Accepted, "")
	})
}
