package enroll

import (
	"net/netip"
	"testing"

	"rolekey/rpc"
)

// TestInitLine: the command that completes an init has all that init asks for.
func TestInitLine(t *testing.T) {
	r := rpc.InitRequest{Cluster: "c.example", Node: "n.example"}
	if got, want := initLine(r), "gnt-cluster init c.example --node-name n.example --no-recovery-key"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	r.Addresses, r.RecoveryRecipient = []netip.Addr{netip.MustParseAddr("192.0.2.1")}, []string{"ssh-ed25519 AAAA amy"}
	if got, want := initLine(r), "gnt-cluster init c.example --node-name n.example --address 192.0.2.1 --recovery-recipient 'ssh-ed25519 AAAA amy'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
