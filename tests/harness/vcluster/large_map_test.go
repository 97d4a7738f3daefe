package vcluster

import (
	"fmt"
	"net/netip"
	"testing"

	"rolekey/candmap"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tests/harness/suite"
)

// fillMap adds as many people and keys as the cluster takes.
func (c *Cluster) fillMap() {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	change := state.AdminsChange{Was: st.AdminsVersion()}
	for i := range candmap.MaxAllPeople {
		a := state.Admin{Name: fmt.Sprintf("person%03d@department.example.com", i)}
		for k := range 5 {
			a.SSH = append(a.SSH, statetest.SSHKey(k+1, a.Name))
		}
		for k := range 10 {
			a.From = append(a.From, netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 51, 100, byte(100 + k)}), 32))
		}
		change.Set = append(change.Set, a)
	}
	c.change(state.KindAdmins, change)
	c.Settle()
	if st, err = c.State(); err != nil || len(st.Head().Payload) < candmap.MaxMapPayload*3/4 {
		c.t.Fatalf("the map has %d bytes: %v", len(st.Head().Payload), err)
	}
}

// TestLargeMap: such a map passes through an admission, a backup, a restore, and the chain that
// the old nodes need after it.
func TestLargeMap(t *testing.T) {
	suite.Require(t, suite.Slow)
	id, err := NewIdentity()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, 2, Options{Pool: 4, Recovery: id.Recipient().String()}, func(t *testing.T, c *Cluster) {
		c.fillMap()
		c.Join(c.Machine())
		c.Settle()
		restoreAt(t, c, id, "")
	})
}
