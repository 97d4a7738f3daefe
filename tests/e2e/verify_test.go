package e2e

import (
	"encoding/json"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// verified is the part of verify's JSON that is looked at.
type verified struct {
	OK               bool
	Errors, Warnings []struct{ Code, Name, Text string }
	Lines, Summary   []string
}

func (w *world) verify(code int, args ...string) (v verified) {
	w.T.Helper()
	r := w.admin(code, append([]string{"gnt-cluster", "verify", "--json"}, args...)...)
	w.Check(json.Unmarshal([]byte(r.Stdout), &v))
	return v
}

// TestVerifyProbes: with real daemons and sshds, what must work works, what must
// be refused is refused, and the nodes' audit logs know by which run. A sshd that
// hangs is reported once, for its node.
func TestVerifyProbes(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	wantSameMap := w.noteMap()
	v := w.verify(0, "--all-pairs", "--failing-logins")
	text := strings.Join(v.Lines, "\n")
	// 3 candidates to 4 others each; 3 calls of the master to 5 nodes, and 2 nodes
	// that are none with 2 calls and a login to 4 others each. Each login of a candidate
	// first offers a key that must be refused, and each node offers one to its own sshd.
	if want := "No errors. 5 nodes answered; 12 logins succeeded; 56 unauthorized attempts were rejected."; !v.OK || len(v.Summary) != 1 || v.Summary[0] != want {
		t.Errorf("%q\n%s", v.Summary, text)
	}
	id := regexp.MustCompile("with request id ([0-9a-f]{16})").FindStringSubmatch(text)
	if id == nil {
		t.Fatalf("no request id: %s", text)
	}
	for _, n := range w.ListNodes() {
		for _, code := range []string{"not_in_map", "bad_signature", "no_certificate"} {
			w.audited(n, "noded", code, func(a auditLine) bool {
				return a.Act == "rpc_refused" && a.Code == code && a.RequestID == id[1]
			})
		}
		if log, err := w.readAudit(n, "noded"); err != nil || strings.Contains(string(log), "map_fork") {
			t.Errorf("%s: an attack is written down, %v", n.Name, err)
		}
	}
	wantSameMap()

	w.Check(w.Signal(w.Ctx, "node5", lab.SSHD, syscall.SIGSTOP))
	v = w.verify(1)
	w.Check(w.Signal(w.Ctx, "node5", lab.SSHD, syscall.SIGCONT))
	var from []string
	for _, e := range v.Errors {
		if e.Code != "ENODESSH" || !strings.HasPrefix(e.Text, "ssh communication with node '"+w.FindNode("node5").Name+"'") {
			t.Errorf("%+v", e)
		}
		from = append(from, e.Name)
	}
	if len(from) != 1 || from[0] != w.FindNode("node5").Name {
		t.Errorf("reported for %q", from)
	}
	w.VerifyCluster()
}
