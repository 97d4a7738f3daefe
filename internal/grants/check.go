package grants

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// keyError is an error at a particular key of the grants file.
type keyError struct {
	key  []string // path of the offending TOML key
	text string
}

// Error implements error.
func (m *keyError) Error() string { return formatKey(m.key...) + ": " + m.text }

// formatKey formats a key path in TOML's dotted notation, quoting parts where necessary.
func formatKey(key ...string) string {
	parts := make([]string, len(key))
	for i, k := range key {
		parts[i] = k
		if k == "" || len(k) > MaxNameLength || findDisallowed(k, letters+digits+"-_") != "" {
			parts[i] = fmt.Sprintf("%.80q", k)
		}
	}
	return strings.Join(parts, ".")
}

func wrong(key []string, format string, args ...any) error {
	return &keyError{key, fmt.Sprintf(format, args...)}
}

// keyPath returns the full path of a key within one particular TOML table, for use in error messages.
type keyPath func(key ...string) []string

func locateGrant(name string) keyPath {
	return func(key ...string) []string { return append([]string{keyGrant, name}, key...) }
}

// Check validates c, as far as that is possible without knowing the cluster's nodes or its stored
// secrets and files.
func (c *Config) Check() error {
	if len(c.Grants) > MaxGrants || len(c.Authorities) > MaxAuthorities {
		return fmt.Errorf("%d grants and %d authorities: the limits are %d and %d", len(c.Grants), len(c.Authorities), MaxGrants, MaxAuthorities)
	}

	for i, a := range c.Authorities {
		if err := CheckName(a); err != nil {
			return wrong([]string{keyAuthority, a}, "%v", err)
		}
		if i > 0 && c.Authorities[i-1] >= a {
			return errors.New("the authorities are not sorted")
		}
	}

	if err := c.checkRenew(); err != nil {
		return err
	}

	for i := range c.Grants {
		if i > 0 && c.Grants[i-1].Name >= c.Grants[i].Name {
			return errors.New("the grants are not sorted")
		}
		if err := c.Grants[i].check(c.Authorities); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) checkRenew() error {
	for _, name := range slices.Sorted(maps.Keys(c.Renew)) {
		at := []string{keyAuthority, name, keyRenew}
		mode := c.Renew[name]
		if !slices.Contains(c.Authorities, name) {
			return wrong(at, "there is no such authority")
		}
		if mode != RenewAutomatic && mode != RenewManual {
			return wrong(at, "unknown value %.80q; %s", mode, hint(string(mode), string(RenewAutomatic), string(RenewManual)))
		}
	}
	return nil
}

// check validates one grant, and returns an error for the first invalid key. authorities lists the
// declared CAs.
func (g *Grant) check(authorities []string) error {
	at := locateGrant(g.Name)
	if err := CheckName(g.Name); err != nil {
		return wrong(at(), "%v", err)
	}

	if len(g.To) == 0 || len(g.To) > MaxSelectors {
		return wrong(at(keyTo), "want 1 to %d selectors, such as %s", MaxSelectors, `to = ["tag:db"]`)
	}
	for _, s := range g.To {
		if err := checkSelector(s); err != nil {
			return wrong(at(keyTo), "%v", err)
		}
	}

	checkKeys := g.checkNodeKeys
	if g.IsForPeople() {
		checkKeys = g.checkPersonKeys
	}
	if err := checkKeys(at); err != nil {
		return err
	}

	return cmp.Or(g.checkContent(authorities, at), g.checkAlsoTrust(authorities, at), g.checkEndpoint(at))
}

func (g *Grant) checkAlsoTrust(authorities []string, at keyPath) error {
	switch {
	case g.AlsoTrust == "":
		return nil
	case g.Authority() == "":
		return wrong(at(keyAlsoTrust), "this key needs a certificate or trust")
	case g.AlsoTrust == g.Authority():
		return wrong(at(keyAlsoTrust), "the grant trusts its own authority anyway: name the other one, or remove this line")
	}
	return checkAuthority(g.AlsoTrust, authorities, at(keyAlsoTrust))
}

// checkNodeKeys validates the group, reload and restart keys of a grant for nodes.
func (g *Grant) checkNodeKeys(at keyPath) error {
	if g.Group != "" {
		if err := CheckGroup(g.Group); err != nil {
			return wrong(at(keyGroup), "%v", err)
		}
	}

	key := keyReload
	switch {
	case g.Unit() == "":
		return nil
	case g.Reload != "" && g.Restart != "":
		return wrong(at(keyRestart), "the grant has reload already: keep reload if the program can reload its files, and restart if not")
	case g.Restart != "":
		key = keyRestart
	}

	if err := CheckUnit(g.Unit()); err != nil {
		return wrong(at(key), "%v", err)
	}
	return nil
}

// listKinds returns which of the keys certificate, trust, secret and file are set in g. A valid grant
// has exactly one.
func (g *Grant) listKinds() (kinds []string) {
	keys := []string{keyCertificate, keyTrust, keySecret, keyFile}
	for i, isSet := range []bool{g.Certificate != nil, g.Trust != "", g.Secret != "", g.File != ""} {
		if isSet {
			kinds = append(kinds, keys[i])
		}
	}
	return kinds
}

func (g *Grant) checkContent(authorities []string, at keyPath) error {
	kinds := g.listKinds()
	switch {
	case len(kinds) == 0:
		return wrong(at(), "say what the nodes get: certificate, trust, secret or file")
	case len(kinds) > 1 && kinds[1] == keyTrust:
		return wrong(at(keyTrust), "a certificate comes with the roots of its authority: write also_trust, or make another grant to trust another one")
	case len(kinds) > 1:
		return wrong(at(kinds[1]), "the grant has a %s already: make another grant for the %s", kinds[0], kinds[1])
	case g.Certificate != nil:
		return g.checkCertificate(authorities, at)
	case g.Trust != "":
		return checkAuthority(g.Trust, authorities, at(keyTrust))
	}

	if err := CheckName(g.Secret + g.File); err != nil {
		return wrong(at(kinds[0]), "%v", err)
	}
	return nil
}

// checkAuthority checks that the CA called name is among the declared authorities. key is the TOML key
// to which an error is attributed.
func checkAuthority(name string, authorities, key []string) error {
	switch {
	case slices.Contains(authorities, name):
		return nil
	case len(authorities) == 0:
		return wrong(key, "there is no authority %.80q: add the line [%s]", name, formatKey(keyAuthority, name))
	}
	return wrong(key, "there is no authority %.80q; %s", name, hint(name, authorities...))
}

func (g *Grant) checkCertificate(authorities []string, at keyPath) error {
	c := g.Certificate
	if err := checkAuthority(c.Authority, authorities, at(keyCertificate)); err != nil {
		return err
	}

	if len(c.Use) == 0 || len(c.Use) > 2 {
		return wrong(at(keyUse), "want server, client, or both")
	}
	for _, u := range c.Use {
		if u != UseServer && u != UseClient {
			return wrong(at(keyUse), "unknown use %.80q; %s", u, hint(u, UseServer, UseClient))
		}
	}

	if g.IsForPeople() {
		return c.checkForPeople(at, g.ListPeople())
	}
	return c.checkForNodes(at)
}

func (c *Certificate) checkForNodes(at keyPath) error {
	if len(c.Names) == 0 || len(c.Names) > MaxNames {
		return wrong(at(keyNames), "want 1 to %d names", MaxNames)
	}
	for _, n := range c.Names {
		if err := checkCertName(n); err != nil {
			return wrong(at(keyNames), "%v", err)
		}
	}
	if !c.lastsAtLeast(MinLifetime) {
		return wrong(at(keyLifetime), "want 1h to 366d")
	}
	return c.checkSubject(at, TemplateName, TemplateShortName)
}

// lastsAtLeast reports whether the certificate's lifetime is between the given minimum and MaxLifetime.
func (c *Certificate) lastsAtLeast(least time.Duration) bool {
	return c.Seconds >= int64(least/time.Second) && c.Seconds <= int64(MaxLifetime/time.Second)
}
