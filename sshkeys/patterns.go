package sshkeys

import (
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

// caller is the address and host name of an SSH client, for matching against sshd's patterns.
type caller struct {
	addr netip.Addr
	host string // host name, or the address as text if no name is known
}

// matchesElement reports whether the client matches pattern, which is a network, an address or a glob.
// Any leading "!" must already have been removed.
func (c caller) matchesElement(pattern string) bool {
	if p, err := netip.ParsePrefix(pattern); err == nil {
		return p.Masked().Contains(c.addr)
	}
	if a, err := netip.ParseAddr(pattern); err == nil {
		return a == c.addr
	}
	return matchGlob(pattern, c.addr.String()) || matchGlob(strings.ToLower(pattern), strings.ToLower(c.host))
}

// matchesList reports whether the client matches a comma-separated list of patterns. It must match at
// least one pattern, and none that is negated with "!".
func (c caller) matchesList(patterns string) bool {
	found := false
	for p := range strings.SplitSeq(patterns, ",") {
		p, not := strings.CutPrefix(p, "!")
		if c.matchesElement(p) {
			if not {
				return false
			}
			found = true
		}
	}
	return found
}

// isUser reports whether an AllowUsers or DenyUsers pattern matches a login from this client under the
// given user name. The pattern has the form "user" or "user@host".
func (c caller) isUser(pattern, user string) bool {
	name, hosts, limited := strings.Cut(pattern, "@")
	return matchGlob(name, user) && (!limited || c.matchesList(hosts))
}

// Alike returns an opaque key for login l. Two logins by the same user get the same key if no Match
// line in sshd's configuration distinguishes them, so sshd needs to be queried only once per key.
func (c Config) Alike(l Login) string {
	l = l.withDefaults()

	var b strings.Builder
	for _, m := range c.from.criteria {
		for p := range strings.SplitSeq(m.patterns, ",") {
			p = strings.TrimPrefix(p, "!")
			switch m.on {
			case "address", "host":
				fmt.Fprint(&b, caller{l.From, l.Host}.matchesElement(p), " ")
			case "localaddress":
				fmt.Fprint(&b, caller{l.To, l.To.String()}.matchesElement(p), " ")
			case "localport":
				fmt.Fprint(&b, p == fmt.Sprint(l.Port), " ")
			}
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
