package sshcommand

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

// TestTrialSparesTheNodesAddress, unless sshd looks up keys only for that address.
func TestTrialSparesTheNodesAddress(t *testing.T) {
	own, host := netip.MustParseAddr("192.0.2.11"), sshdtest.NewKey(t)
	for _, onlyOwn := range []bool{false, true} {
		var sources []netip.Addr
		c := New(Config{From: own})
		asking := sshdtest.Mock(t, host, func(k ssh.PublicKey) bool { return !c.Tried(k.Marshal()) }, nil)
		refusing := sshdtest.Mock(t, host, sshdtest.Only(cluster.SSHKey{}), nil)
		c.cfg.DialSSH = func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
			if sources = append(sources, from); onlyOwn && from != own {
				to = refusing
			}
			return new(net.Dialer).DialContext(ctx, "tcp", to.String())
		}
		set := &sshd.Settings{HostKeys: []cluster.SSHKey{sshkeys.KeyOf(host.PublicKey())}}
		if _, err := c.prove(t.Context(), set, asking); err != nil || slices.Contains(sources, own) != onlyOwn {
			t.Errorf("sshd admits only the node's address: %t: %v, from %v", onlyOwn, err, sources)
		}
	}
}
