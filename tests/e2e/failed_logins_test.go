package e2e

import (
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// failedLogin matches what sshd logs about a refused key, or about a client that has not logged in.
var failedLogin = regexp.MustCompile(`(?m)^.*Failed \S+ for .*$|^.*\[preauth\].*$`)

// TestVerifyFailsNoLoginFromANode: sshd's logs show refused keys only from 127.254.0.0/16, unless the
// option asks for more.
func TestVerifyFailsNoLoginFromANode(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.VerifyCluster()
	local, fromNodes := w.listFailedLogins(func() { w.verify(0, "--all-pairs") })
	if len(fromNodes) > 0 || len(local) < len(w.ListNodes()) {
		t.Errorf("failed logins from nodes: %q; from loopback: %q", fromNodes, local)
	}
	if _, fromNodes = w.listFailedLogins(func() { w.verify(0, "--failing-logins") }); len(fromNodes) == 0 {
		t.Error("the logs show no failed login from a node, although the option asks for them")
	}
}

// listFailedLogins returns the lines that all sshd log about failures during an action.
func (w *world) listFailedLogins(action func()) (local, others []string) {
	w.T.Helper()
	readLog := func(n lab.Node) string {
		text, err := os.ReadFile(n.Log(lab.SSHD))
		w.Check(err)
		return string(text)
	}
	nodes, before := w.ListNodes(), map[string]int{}
	for _, n := range nodes {
		before[n.Name] = len(readLog(n))
	}
	action()
	for _, n := range nodes {
		for _, line := range failedLogin.FindAllString(readLog(n)[before[n.Name]:], -1) {
			for word := range strings.FieldsSeq(line) {
				switch from, err := netip.ParseAddr(word); {
				case err != nil || strings.Contains(line, "Postponed publickey"): // sshd waits for the signature
				case netip.MustParsePrefix("127.254.0.0/16").Contains(from):
					local = append(local, line)
				default:
					others = append(others, line)
				}
			}
		}
	}
	return local, others
}
