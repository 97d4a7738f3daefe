package sshkeys

import (
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

// allowsType reports whether the algorithm list in the named sshd setting permits keys of type keyType.
// It returns true if sshd did not report the setting.
func (c Config) allowsType(setting, keyType string) bool {
	list := c.readValue(setting)
	return list == "" || anyGlob(strings.Split(list, ","), algorithmsOf(cluster.SSHKey{Type: keyType}))
}

// OffersHostKey reports whether sshd's HostKeyAlgorithms setting lets it present a host key of k's type
// to clients.
func (c Config) OffersHostKey(k cluster.SSHKey) bool {
	return c.allowsType("HostKeyAlgorithms", k.Type)
}

// AcceptedKeySpec returns a key type and size that both Rolekey and this sshd support. It prefers
// ECDSA, because in FIPS mode sshd may list Ed25519 as accepted and still refuse it.
func (c Config) AcceptedKeySpec() (spec cluster.SSHKeySpec, ok bool) {
	least, _ := strconv.Atoi(c.readValue("RequiredRSASize"))
	for _, kind := range []struct {
		keyType string
		spec    cluster.SSHKeySpec
	}{
		{ssh.KeyAlgoECDSA256, cluster.SSHKeySpec{Type: "ecdsa", Bits: 256}},
		{ssh.KeyAlgoECDSA384, cluster.SSHKeySpec{Type: "ecdsa", Bits: 384}},
		{ssh.KeyAlgoECDSA521, cluster.SSHKeySpec{Type: "ecdsa", Bits: 521}},
		{ssh.KeyAlgoED25519, cluster.SSHKeySpec{Type: "ed25519"}},
		{ssh.KeyAlgoRSA, cluster.SSHKeySpec{Type: "rsa", Bits: max(cluster.MinRSABits, (least+1023)/1024*1024)}},
	} {
		if c.allowsType("PubkeyAcceptedAlgorithms", kind.keyType) && kind.spec.Bits <= cluster.MaxRSABits {
			return kind.spec, true
		}
	}
	return cluster.SSHKeySpec{}, false
}
