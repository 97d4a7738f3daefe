package upgrade

import (
	"cmp"
	"strings"

	"rolekey/tests/harness/pendingtest"
)

// wantCleanVerify waits until no work is pending, and runs verify once. It must succeed and print
// all of want.
func (c *lab) wantCleanVerify(want ...string) {
	c.t.Helper()
	c.await("no pending work", func() error {
		return pendingtest.CheckIdle(c.names(), func(node string) (string, error) { return c.on(node, strings.Fields(pendingtest.Command)...) })
	})
	out, err := c.onMaster("gnt-cluster", "verify")
	c.check(cmp.Or(err, lacks(out, want...)))
}
