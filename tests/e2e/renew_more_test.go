package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// certParts are the renewals that replace certificates of nodes.
var certParts = []string{"--new-node-certificates", "--new-cluster-certificate"}

// renewing begins a renewal and returns the number of its job.
func (w *world) renewing(part string) int64 {
	w.T.Helper()
	r := w.admin(0, "gnt-cluster", "renew-crypto", part, "-f", "--submit", "--json")
	var made struct{ Job int64 }
	w.Check(json.Unmarshal([]byte(r.Stdout), &made))
	return made.Job
}

// jobIs returns nil if a job has this status.
func (w *world) jobIs(id int64, statuses ...string) error {
	r, err := w.tryAdmin("gnt-job", "info", "--json", strconv.FormatInt(id, 10))
	if err == nil {
		err = r.Want(0)
	}
	var j struct{ Status, Error string }
	if err == nil {
		err = json.Unmarshal([]byte(r.Stdout), &j)
	}
	if err == nil && !slices.Contains(statuses, j.Status) {
		err = fmt.Errorf("job %d is %s %s", id, j.Status, j.Error)
	}
	return err
}

// ends waits until a renewal has succeeded everywhere and verify says so.
func (w *world) ends(id int64, part string, old map[string]map[string][]byte) {
	w.T.Helper()
	w.WaitUntil("the renewal has succeeded", func(context.Context) error { return w.jobIs(id, "success") })
	w.WaitUntilIdle()
	w.WaitUntil("nothing is left of what was before "+part, func(context.Context) error { return w.leftOf(part, old) })
	w.wantAllRenewed()
}

// wantAllRenewed checks that verify is clean, and knows of no node that a renewal has not reached.
func (w *world) wantAllRenewed() {
	w.T.Helper()
	if out := w.wantVerify(0, "No errors"); strings.Contains(out, "has not reached it") {
		w.T.Fatalf("verify says:\n%s", out)
	}
}

// TestJoinDuringRenewal: a node joins while certificates, or the authority, are
// renewed. It has what the others have in the end.
func TestJoinDuringRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, part := range certParts {
		t.Run(part[2:], func(t *testing.T) {
			suite.KeepInCI(t, part == "--new-cluster-certificate")
			w := rested(t)
			old := w.material()
			w.admin(0, "gnt-node", "remove", "node5")
			w.expect(0, "", "node5", "", "noded", "leave", "--yes")
			token := w.token("node5.example")
			// One that does not answer holds the renewal in its first phase for 5 s.
			w.Check(w.Signal(w.Ctx, "node4", lab.Noded, syscall.SIGSTOP))
			id := w.renewing(part)
			w.WaitUntil("the renewal runs", func(context.Context) error { return w.jobIs(id, "running") })
			w.expect(0, "is now a node", "node5", token, "noded", "join", "-")
			if err := w.jobIs(id, "running"); err != nil { // the machine is slow
				t.Logf("when node5 had joined: %v", err)
			}
			w.Check(w.Signal(w.Ctx, "node4", lab.Noded, syscall.SIGCONT))
			w.ends(id, part, old)
			w.refused(kit.Caller{}, w.Noded(w.FindNode("node5")), "/v1/state", "no_certificate")
		})
	}
}

// beginTo calls some nodes from node2, and logs in to them.
func (w *world) beginTo(nodes []lab.Node) *traffic {
	t := &traffic{world: w, over: make(chan struct{})}
	for _, n := range nodes {
		t.group.Go(func() { t.every(10*callEvery, "call to "+n.Short(), &t.calls, onceMore(t.caller("node2", n))) })
		if f := w.FindNode("node2"); f.Name != n.Name {
			t.group.Go(func() {
				t.every(loginEvery, "login to "+n.Short(), &t.logins, func() error { return t.Login(t.Ctx, f, n) })
			})
		}
	}
	return t
}

// onceMore calls again when the connection has ended, as our own client does: one
// that becomes the master has its connections closed, and opens new ones.
func onceMore(call func() error) func() error {
	return func() error {
		err := call()
		if err != nil && isConnectionEnd(err) {
			err = call()
		}
		return err
	}
}

// isConnectionEnd reports whether the server has closed the connection before or during a call.
func isConnectionEnd(err error) bool {
	ends := []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE}
	return slices.ContainsFunc(ends, func(end error) bool { return errors.Is(err, end) }) ||
		strings.Contains(err.Error(), "http2: client conn ") // is closed, not usable, or could not be established
}

// TestG7CertificatesUnderTheNextMaster: masterd of the master, or noded of a node,
// is killed in the midst of a renewal of certificates, and of the authority. No
// call to another node fails.
func TestG7CertificatesUnderTheNextMaster(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, part := range certParts {
		for _, victim := range []string{lab.Masterd, lab.Noded} {
			t.Run(part[2:]+"/"+victim, func(t *testing.T) {
				suite.KeepInCI(t, part == "--new-cluster-certificate" && victim == lab.Masterd)
				w := rested(t)
				w.lengthenLease()
				old := w.material()
				killed := w.FindMaster()
				healthy := w.ListNodes() // the noded of the master serves on
				if victim == lab.Noded {
					killed, healthy = "node4", w.ListOthers("node4")
				}
				load := w.beginTo(healthy)
				w.WaitUntil("there is traffic", load.more(20, 3))
				id := w.renewing(part)
				w.Check(w.Kill(w.Ctx, killed, victim))
				w.Check(w.Start(w.Ctx, killed))
				w.WaitUntil("the renewal has succeeded", func(context.Context) error { return w.jobIs(id, "success") })
				load.end(part)
				w.ends(id, part, old)
			})
		}
	}
}

// TestNodeMissesRenewal: a node that was off during a renewal is named, and marked
// until the master's own job has caught it up.
func TestNodeMissesRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, part := range certParts {
		t.Run(part[2:], func(t *testing.T) {
			suite.KeepInCI(t, part == "--new-cluster-certificate")
			w := rested(t)
			old := w.material()
			w.Check(w.Stop(w.Ctx, "node4"))
			r := w.admin(3, "gnt-cluster", "renew-crypto", part, "-f")
			if !strings.Contains(r.Stderr, "node4") {
				t.Errorf("node4 is not named:\n%s", r.Stderr)
			}
			if r := w.admin2("gnt-cluster", "verify"); !strings.Contains(r.Stdout, "has not reached it") {
				t.Errorf("verify does not tell of the mark:\n%s", r.Stdout)
			}
			w.Check(w.Start(w.Ctx, "node4"))
			w.WaitUntilIdle()
			w.WaitUntil("nothing is left of what was before "+part, func(context.Context) error { return w.leftOf(part, old) })
			w.wantAllRenewed()
		})
	}
}

// TestG7VoterMissedRenewal: a voter was off while the authority was changed, and
// comes back when the master is dead. The third one is elected with its vote.
func TestG7VoterMissedRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	old := w.material()
	master, away := w.FindMaster(), w.pickOtherCandidate().Short()
	w.Check(w.Stop(w.Ctx, away))
	w.admin(3, "gnt-cluster", "renew-crypto", "--new-cluster-certificate", "-f")
	w.Check(w.Stop(w.Ctx, master))
	w.Check(w.Start(w.Ctx, away))
	now, took, err := w.AwaitMaster(w.Ctx, limit, master)
	w.Check(err)
	t.Logf("%s is master %s after %s was back", now, took, away)
	w.Check(w.Start(w.Ctx, master))
	w.WaitUntilIdle()
	w.WaitUntil("nothing is left of what was before", func(context.Context) error { return w.leftOf("--new-cluster-certificate", old) })
	w.wantAllRenewed()
}

// TestCandidateMissesRenewal: a candidate that was off while signing and SSH keys
// were replaced is named, and gets new ones from the master's own jobs.
func TestCandidateMissesRenewal(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	old := w.material()
	away := w.pickOtherCandidate().Short()
	w.Check(w.Stop(w.Ctx, away))
	w.admin(3, "gnt-cluster", "renew-crypto", "--new-signing-keys", "--new-ssh-keys", "-f")
	if r := w.admin2("gnt-cluster", "verify"); !strings.Contains(r.Stdout, "renewal of signing keys has not reached it") {
		t.Errorf("verify does not tell of the signing key:\n%s", r.Stdout)
	}
	if r := w.admin(0, "gnt-cluster", "renew-crypto", "--status"); !strings.Contains(r.Stdout, away+".example: signing key") {
		t.Errorf("--status does not tell of the signing key:\n%s", r.Stdout)
	}
	w.Check(w.Start(w.Ctx, away))
	w.WaitUntilIdle()
	for _, part := range []string{"--new-signing-keys", "--new-ssh-keys"} {
		w.WaitUntil("nothing is left of what was before "+part, func(context.Context) error { return w.leftOf(part, old) })
	}
	w.wantAllRenewed()
	if r := w.admin(0, "gnt-cluster", "renew-crypto", "--status"); strings.Contains(r.Stdout, away+".example: signing key") {
		t.Errorf("--status still tells of the signing key:\n%s", r.Stdout)
	}
	w.VerifyCluster()
}
