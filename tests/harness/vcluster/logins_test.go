package vcluster

import (
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/opcode"
	"rolekey/tests/harness/suite"
)

// TestLoginsStayInMemory: the logins of verify never reach this machine's network.
func TestLoginsStayInMemory(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		refused := 0
		for _, e := range slices.Concat(c.Do(Change{ID: opcode.ClusterVerify}).Log...) {
			if strings.Contains(e.Text, errNoSSHD.Error()) {
				refused++
			} else if strings.Contains(e.Text, "dial tcp") {
				t.Errorf("a login used another network: %s", e.Text)
			}
		}
		if refused == 0 {
			t.Error("verify reports no login")
		}
	})
}
