package sshkeys

import (
	"net/netip"
	"slices"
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

// JudgePerson returns the reasons why sshd would refuse a person's login. Unlike Judge, it ignores
// AuthenticationMethods and MaxSessions, because a person can complete further authentication steps and
// may not need a session.
//
// If the configuration selects clients by host name or by a wildcard pattern, JudgePerson also skips
// the checks of the account, such as AllowUsers. A lone "*" does not count as such a pattern.
func (c Config) JudgePerson(a Account, v Visitor) []string {
	list := slices.Concat(c.keyRefusals(v.Keys), c.listGeneralFaults(a), c.listConnectionFaults())
	if _, complete := c.namedNetworks(); complete {
		list = append(list, c.accountRefusals(a, v)...)
	}
	return list.ListTexts()
}

// sampleNetworks supplies sample addresses that represent an arbitrary SSH client. These networks are
// reserved for documentation, so no sshd_config is expected to treat them specially.
var sampleNetworks = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8::/32")}

// SampleOrigins returns sample client addresses within the given networks, one for each case that
// sshd's configuration distinguishes. An empty list of networks allows any address.
func (c Config) SampleOrigins(networks []netip.Prefix) (list []netip.Addr) {
	named, _ := c.namedNetworks()
	for _, p := range slices.Concat(networks, sampleNetworks, named) {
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

// namedNetworks returns the addresses and networks that appear in sshd's Match, AllowUsers and
// DenyUsers lines. complete is false if those lines also select clients by host name or wildcard
// pattern.
func (c Config) namedNetworks() (list []netip.Prefix, complete bool) {
	var patterns []string
	for _, m := range c.from.criteria {
		if m.on == "address" || m.on == "host" {
			patterns = append(patterns, strings.Split(m.patterns, ",")...)
		}
	}
	for _, user := range slices.Concat(c.listSettingValues("AllowUsers"), c.listSettingValues("DenyUsers")) {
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
		} else if text != excludedAddr {
			list = append(list, netip.PrefixFrom(a, a.BitLen()))
		}
	}

	return list, complete
}
