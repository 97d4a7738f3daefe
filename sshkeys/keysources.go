package sshkeys

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// SampleLogins returns representative logins by the given user to the given server addresses, from any
// origin. There is one login for each case that the Match lines in sshd's configuration distinguish.
func (c Config) SampleLogins(user string, ends []netip.AddrPort) (list []Login) {
	origins, hosts := c.sampleWildcards()

	seen := map[string]bool{}
	for _, from := range append(c.SampleOrigins(nil), origins...) {
		for _, host := range append(hosts, "") {
			for _, to := range ends {
				l := Login{User: user, From: from, Host: host, To: to.Addr(), Port: to.Port()}
				if kind := c.Alike(l); !seen[kind] {
					seen[kind] = true
					list = append(list, l)
				}
			}
		}
	}
	return list
}

// sampleWildcards returns an example address or host name for each pattern in sshd's Match Address and
// Match Host lines. It skips CIDR networks, negated patterns and a lone "*".
func (c Config) sampleWildcards() (origins []netip.Addr, hosts []string) {
	for _, m := range c.from.criteria {
		for pattern := range strings.SplitSeq(m.patterns, ",") {
			if (m.on != "address" && m.on != "host") || strings.ContainsAny(pattern, "!/") || pattern == "*" || pattern == excludedAddr {
				continue
			}

			if a, ok := fillAddress(pattern); ok {
				origins = append(origins, a)
			} else if m.on == "host" {
				hosts = append(hosts, strings.NewReplacer("*", "a", "?", "a").Replace(pattern))
			}
		}
	}
	return origins, hosts
}

// fillAddress returns an address that matches a pattern such as 10.1.*.
func fillAddress(pattern string) (netip.Addr, bool) {
	for _, filler := range []string{"1", "1.1", "1.1.1", ":1"} {
		if a, err := netip.ParseAddr(strings.NewReplacer("*", filler, "?", "1").Replace(pattern)); err == nil {
			return a, true
		}
	}
	return netip.Addr{}, false
}

// FindKeyFiles returns the files from which sshd may read authorized keys for the given account. It
// adds two kinds of existing files to the result of AllAuthorizedKeys:
//   - Files with spaces in their names. sshd -T prints paths unquoted, so such a path looks like
//     several paths.
//   - Files that match a glob pattern. sshd expands patterns from version 10.0 on.
func (c Config) FindKeyFiles(a Account, v Version) []string {
	paths, _ := c.AllAuthorizedKeys(a) // the code that writes the cluster's keys reports this error
	paths = append(paths, c.findNamesWithBlanks(a)...)
	if v.AtLeast(10, 0) {
		for _, pattern := range paths {
			paths = append(paths, ExpandPattern(pattern)...)
		}
	}
	return paths
}

func (c Config) findNamesWithBlanks(a Account) (paths []string) {
	words := c.AuthorizedKeysFile
	for i := range words {
		for j := i + 2; j <= len(words); j++ {
			path, err := Config{AuthorizedKeysFile: []string{strings.Join(words[i:j], " ")}}.AuthorizedKeys(a)
			if _, missing := os.Stat(path); err == nil && missing == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// FindAuthorityFile returns the absolute path of sshd's TrustedUserCAKeys file, or "" if none is
// configured.
func (c Config) FindAuthorityFile() string {
	if path := c.readValue("TrustedUserCAKeys"); !slices.Contains([]string{"", "none"}, strings.ToLower(path)) {
		return filepath.Join("/", path) // sshd resolves relative paths against "/", its working directory
	}
	return ""
}
