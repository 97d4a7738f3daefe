package sshkeys

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

// allowsType reports whether a setting that lists algorithms has one for this type of key.
// If sshd did not tell the setting, it has all.
func (c Config) allowsType(setting, keyType string) bool {
	list := c.readValue(setting)
	return list == "" || anyGlob(strings.Split(list, ","), algorithmsOf(cluster.SSHKey{Type: keyType}))
}

// OffersHostKey reports whether sshd shows clients a host key of this type, if it has one.
func (c Config) OffersHostKey(k cluster.SSHKey) bool {
	return c.allowsType("HostKeyAlgorithms", k.Type)
}

// AcceptedKeySpec returns a kind of key that a cluster can use and that sshd accepts. ECDSA
// comes first, because in FIPS mode sshd may list Ed25519 and still refuse it.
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

// JudgePerson is Judge for a person, who can pass further methods of authentication and may
// need no session.
func (c Config) JudgePerson(a Account, v Visitor) []string {
	list := slices.Concat(c.keyRefusals(v.Keys), c.listGeneralFaults(a))
	if _, complete := c.namedNetworks(); complete {
		list = append(list, c.accountRefusals(a, v)...)
	}
	return list.ListTexts()
}

// everywhere represents logins from arbitrary addresses. It has networks that are reserved for
// documentation, which no sshd_config is expected to name.
var everywhere = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8::/32")}

// SampleOrigins returns one address within the networks for each case that sshd's configuration
// distinguishes. No networks means all addresses.
func (c Config) SampleOrigins(networks []netip.Prefix) (list []netip.Addr) {
	named, _ := c.namedNetworks()
	for _, p := range slices.Concat(networks, everywhere, named) {
		a := p.Masked().Addr()
		if !p.IsSingleIP() {
			a = a.Next()
		}
		within := len(networks) == 0 || slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(a) })
		if within && !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

// namedNetworks returns the networks that Match lines and lists of users name. complete is
// false if they also have host names or wildcards.
func (c Config) namedNetworks() (list []netip.Prefix, complete bool) {
	var patterns []string
	for _, m := range c.from.criteria {
		if m.on == "address" || m.on == "host" {
			patterns = append(patterns, strings.Split(m.patterns, ",")...)
		}
	}
	for _, user := range slices.Concat(c.listWords("AllowUsers"), c.listWords("DenyUsers")) {
		if _, hosts, ok := strings.Cut(user, "@"); ok {
			patterns = append(patterns, strings.Split(hosts, ",")...)
		}
	}

	complete = true
	for _, text := range patterns {
		text = strings.TrimPrefix(text, "!")
		if p, err := netip.ParsePrefix(text); err == nil {
			list = append(list, p)
		} else if a, err := netip.ParseAddr(text); err != nil {
			complete = complete && text == "*"
		} else if text != nobody {
			list = append(list, netip.PrefixFrom(a, a.BitLen()))
		}
	}

	return list, complete
}
