package sshd

import (
	"net/netip"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
)

// TestJudgeKeyType asks a real sshd about the logins of a candidate at 127.9.0.7.
func TestJudgeKeyType(t *testing.T) {
	address := netip.MustParseAddr("127.9.0.7")
	candidate := candmap.Candidate{Name: "node1.example", Addresses: []netip.Addr{address}, From: []netip.Prefix{netip.PrefixFrom(address, 32)}}
	view := &candmap.View{Map: &candmap.Verified{Map: &candmap.Map{Candidates: []candmap.Candidate{candidate}, SSHReach: cluster.ReachMaster}}}
	rsa := func(bits int) cluster.SSHKeySpec { return cluster.SSHKeySpec{Type: "rsa", Bits: bits} }
	const onlyEd25519, algorithms = "PubkeyAcceptedAlgorithms ssh-ed25519\n", "PubkeyAcceptedAlgorithms"

	for options, settings := range map[string]map[cluster.SSHKeySpec]string{
		onlyEd25519:            {rsa(3072): algorithms, cluster.DefaultSSHKey: ""},
		"RequiredRSASize 4096": {rsa(4095): "RequiredRSASize", rsa(4096): ""},
		"PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256":                            {{Type: "ecdsa", Bits: 384}: algorithms, {Type: "ecdsa", Bits: 256}: ""},
		"Match Address 127.9.0.0/24\n" + onlyEd25519:                              {rsa(3072): algorithms},
		onlyEd25519 + "Match Address 127.9.0.0/24\nPubkeyAcceptedAlgorithms rsa*": {rsa(3072): ""},
		"PubkeyAuthentication no":                                                 {rsa(3072): ""},
	} {
		s := startServer(t, options)
		for spec, want := range settings {
			faults, err := s.JudgeKeyType(t.Context(), view, cluster.NodeID{}, spec)
			got := ""
			for _, f := range faults {
				got += f.Setting
			}
			if err != nil || got != want {
				t.Errorf("%s with %q: refused by %q, %v; want %q", spec, options, got, err, want)
			}
		}
	}
}
