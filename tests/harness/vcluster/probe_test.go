package vcluster

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// checkProbe does the same as noded probe, and compares the digest with the certificate on the disk.
func checkProbe(t *testing.T, from, to *Node, kind rpc.ProbeCertificate, outcome rpc.ProbeOutcome, code cluster.Code) {
	t.Helper()
	path := from.at.IdentityCert()
	if kind == rpc.ProbeAsCandidate {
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

	var got rpc.ProbeResult
	err = from.local.Do(t.Context(), http.MethodPost, rpc.ProbePath, rpc.LocalProbeRequest{Node: to.Short()}, &got)
	want := rpc.ProbeResult{
		ProbeTarget: rpc.ProbeTarget{Node: to.ID, Name: to.Name},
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
	err := from.local.Do(t.Context(), http.MethodPost, rpc.ProbePath, rpc.LocalProbeRequest{Node: to}, nil)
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
		checkProbe(t, n, master, rpc.ProbeAsCandidate, rpc.ProbeAccepted, "")
		checkProbe(t, n, n, rpc.ProbeAsCandidate, rpc.ProbeAccepted, "")

		c.Partition(n)
		checkProbe(t, n, master, rpc.ProbeAsCandidate, rpc.ProbeNoAnswer, "")
		c.Heal()
		c.Settle()

		c.Must(Candidate(n, false))
		checkProbe(t, n, master, rpc.ProbeAsNode, rpc.ProbeRefused, cluster.CodeNotInMap)
		checkProbe(t, n, n, rpc.ProbeAsNode, rpc.ProbeRefused, cluster.CodeNotInMap)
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
		checkProbe(t, n, c.Master(), rpc.ProbeAsCandidate, rpc.ProbeAccepted, "")
	})
}
