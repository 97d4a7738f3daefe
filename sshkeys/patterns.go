package sshkeys

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// matchGlob matches like the patterns of sshd: * matches any text, ? one character.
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

// caller is the origin of a login.
type caller struct {
	addr netip.Addr
	host string // its name, or the address again
}

// matchesElement reports whether one element of a list matches, without its exclamation mark.
func (c caller) matchesElement(pattern string) bool {
	if p, err := netip.ParsePrefix(pattern); err == nil {
		return p.Masked().Contains(c.addr)
	}
	if a, err := netip.ParseAddr(pattern); err == nil {
		return a == c.addr
	}
	return matchGlob(pattern, c.addr.String()) || matchGlob(strings.ToLower(pattern), strings.ToLower(c.host))
}

// matchesList reports whether a list matches. An element with an exclamation mark excludes
// what it matches.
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

// isUser reports whether an element of AllowUsers or DenyUsers matches: user, or
// user@host.
func (c caller) isUser(pattern, user string) bool {
	name, hosts, limited := strings.Cut(pattern, "@")
	return matchGlob(name, user) && (!limited || c.matchesList(hosts))
}

// Alike returns the same text for two logins of one user if no Match line of the
// configuration distinguishes them. Then sshd needs to be asked only once.
func (c Config) Alike(l Login) string {
	if l.Host == "" {
		l.Host = l.From.String()
	}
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
