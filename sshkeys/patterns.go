package sshkeys

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// matchGlob reports whether text matches an sshd pattern, in which * matches any string and ? any
// single character.
func matchGlob(pattern, text string) bool {
	for ; pattern != ""; pattern, text = pattern[1:], text[1:] {
		if pattern[0] == '*' {
			rest := strings.TrimLeft(pattern, "*")
			for i := range len(text) + 1 {
				if matchGlob(rest, text[i:]) {
					return true
				}
			}
			return false
		}

		if text == "" || (pattern[0] != '?' && pattern[0] != text[0]) {
			return false
		}
	}
	return text == ""
}

// parseNetwork parses a pattern that is a network or a single address.
func parseNetwork(pattern string) (netip.Prefix, bool) {
	if a, err := netip.ParseAddr(pattern); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), a.Zone() == ""
	}
	p, err := netip.ParsePrefix(pattern)
	return p.Masked(), err == nil
}

// matchList reports whether a comma-separated list of patterns matches. At least one pattern must match,
// and none that is negated with "!". The function matches gets each pattern without its negation.
func matchList(patterns string, matches func(pattern string) bool) bool {
	found := false
	for p := range strings.SplitSeq(patterns, ",") {
		p, not := strings.CutPrefix(p, "!")
		if matches(p) {
			if not {
				return false
			}
			found = true
		}
	}
	return found
}

// caller is one end of an SSH connection, for matching against sshd's patterns.
type caller struct {
	addr netip.Addr
	name string // host name; empty if sshd does not resolve addr
}

// hasAddress reports whether the address matches pattern, which is a network, an address or a glob.
func (c caller) hasAddress(pattern string) bool {
	if network, ok := parseNetwork(pattern); ok {
		return network.Contains(c.addr)
	}
	return matchGlob(pattern, c.addr.String())
}

// hasName reports whether the host name matches a glob. Without a name, sshd uses the address as text.
func (c caller) hasName(pattern string) bool {
	return matchGlob(strings.ToLower(pattern), strings.ToLower(cmp.Or(c.name, c.addr.String())))
}

// matchesHosts reports whether the client matches the host part of an entry in AllowUsers or DenyUsers.
func (c caller) matchesHosts(patterns string) bool {
	return matchList(patterns, func(p string) bool { return c.hasAddress(p) || c.hasName(p) })
}

// isUser reports whether an AllowUsers or DenyUsers pattern matches a login from this client under the
// given user name. The pattern has the form "user" or "user@host".
func (c caller) isUser(pattern, user string) bool {
	name, hosts, limited := strings.Cut(pattern, "@")
	return matchGlob(name, user) && (!limited || c.matchesHosts(hosts))
}

// Alike returns an opaque key for login l. Two logins by the same user get the same key if no Match
// line in sshd's configuration distinguishes them, so sshd needs to be queried only once per key.
func (c Config) Alike(l Login) string {
	l = l.withDefaults()
	return c.classifyClient(caller{l.From, l.Host}) + c.classifyEnd(netip.AddrPortFrom(l.To, l.Port))
}

// classifyClient returns the part of Alike's result that depends on the client.
func (c Config) classifyClient(from caller) string {
	var b strings.Builder
	for _, m := range c.from.criteria {
		switch m.on {
		case "address":
			fmt.Fprint(&b, matchList(m.patterns, from.hasAddress), " ")
		case "host":
			fmt.Fprint(&b, matchList(m.patterns, from.hasName), " ")
		}
		if m.isOpaque {
			fmt.Fprint(&b, from.addr, " ", cmp.Or(from.name, from.addr.String()), " ")
		}
	}
	return b.String()
}

// classifyEnd returns the part of Alike's result that depends on the server's address and port.
func (c Config) classifyEnd(to netip.AddrPort) string {
	var b strings.Builder
	for _, m := range c.from.criteria {
		switch {
		case m.isOpaque:
			fmt.Fprint(&b, to, " ")
		case m.on == "localaddress":
			fmt.Fprint(&b, matchList(m.patterns, caller{addr: to.Addr()}.hasAddress), " ")
		case m.on == "localport":
			fmt.Fprint(&b, to.Port(), " ")
		}
	}
	return b.String()
}

// anyGlob reports whether one of the patterns matches one of the texts.
func anyGlob(patterns, texts []string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		return slices.ContainsFunc(texts, func(t string) bool { return matchGlob(p, t) })
	})
}
