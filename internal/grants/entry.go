package grants

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
)

// Names of the TOML tables and keys in the grants file.
const (
	keyAuthority     = "authority"
	keyGrant         = "grant"
	keyTo            = "to"
	keyCertificate   = "certificate"
	keySecret        = "secret"
	keyFile          = "file"
	keyTemplates     = "templates"
	keyGroup         = "group"
	keyReload        = "reload"
	keyUse           = "use"
	keyNames         = "names"
	keyLifetime      = "lifetime"
	keyPKCS12        = "pkcs12"
	keyRenew         = "renew"
	keyRestart       = "restart"
	keyTrust         = "trust"
	keyCommonName    = "common_name"
	keyOrganizations = "organizations"
	keyAlsoTrust     = "also_trust"
	keyCheck         = "check"
)

// grantTable is the TOML table of a grant, before it is validated.
type grantTable struct {
	to, use, names, organizations                      []string
	certificate, secret, file, group, reload, lifetime string
	restart, trust, commonName, alsoTrust, check       string
	pkcs12, templates                                  bool

	keys []string // names of the keys that the table sets
}

// certificateKeys are the keys that only grants with certificates have.
var certificateKeys = []string{keyUse, keyNames, keyLifetime, keyPKCS12, keyCommonName, keyOrganizations, keyCheck}

func (e *grantTable) fields() map[string]any {
	return map[string]any{
		keyTo: &e.to, keyCertificate: &e.certificate, keySecret: &e.secret, keyFile: &e.file, keyGroup: &e.group, keyReload: &e.reload,
		keyUse: &e.use, keyNames: &e.names, keyLifetime: &e.lifetime, keyPKCS12: &e.pkcs12, keyTemplates: &e.templates,
		keyRestart: &e.restart, keyTrust: &e.trust, keyCommonName: &e.commonName, keyOrganizations: &e.organizations,
		keyAlsoTrust: &e.alsoTrust, keyCheck: &e.check,
	}
}

// isKey reports whether a grant can have this key.
func isKey(key string) bool { return new(grantTable).fields()[key] != nil }

func (e *grantTable) set(key string, value any) error {
	fields := e.fields()
	ok := false
	e.keys = append(e.keys, key)

	switch to := fields[key].(type) {
	case *bool:
		if *to, ok = value.(bool); !ok {
			return errors.New("want true or false, without quotes")
		}
	case *string:
		if *to, ok = value.(string); !ok || *to == "" {
			return errors.New(`want a text in quotes: "…"`)
		}
	case *[]string:
		*to = texts(value)
		if len(*to) == 0 {
			return errors.New(`want a list of quoted strings: ["…"]`)
		}
	default:
		return fmt.Errorf("unknown key; %s", hint(key, slices.Sorted(maps.Keys(fields))...))
	}
	return nil
}

// texts converts a TOML array of strings into a slice. It returns nil if value is anything else.
func texts(value any) (out []string) {
	list, _ := value.([]any)
	for _, v := range list {
		text, ok := v.(string)
		if !ok {
			return nil
		}
		out = append(out, text)
	}
	return out
}

// grant returns the grant that the table describes.
func (e *grantTable) grant(name string) (*Grant, error) {
	at := locateGrant(name)
	g := &Grant{Name: name, To: unique(e.to, canonicalSelector), Secret: e.secret, File: e.file, Group: e.group, Reload: e.reload}
	g.Restart = e.restart
	g.Trust = e.trust
	g.AlsoTrust = e.alsoTrust
	g.Check = e.check

	if slices.Contains(e.keys, keyTemplates) {
		if e.file == "" {
			return nil, wrong(at(keyTemplates), "this key needs a file")
		}
		g.Verbatim = !e.templates
		g.ShortName = e.templates
	}

	if e.certificate == "" {
		i := slices.IndexFunc(e.keys, func(key string) bool { return slices.Contains(certificateKeys, key) })
		if i >= 0 {
			return nil, wrong(at(e.keys[i]), "this key needs a certificate")
		}
		return g, nil
	}

	g.Certificate = e.describeCertificate(g.IsForPeople())
	if e.lifetime != "" {
		var err error
		if g.Certificate.Seconds, err = parseLifetime(e.lifetime); err != nil {
			return nil, wrong(at(keyLifetime), "%v", err)
		}
	}
	return g, nil
}

// describeCertificate builds the certificate settings from the table, filling in the defaults for
// people or for nodes. It always sets the default lifetime, which the caller may override.
func (e *grantTable) describeCertificate(forPeople bool) *Certificate {
	c := &Certificate{Authority: e.certificate, PKCS12: e.pkcs12, CommonName: e.commonName, Organizations: unique(e.organizations, nil)}
	use := []string{UseClient, UseServer}
	names := []string{TemplateName, TemplateAddresses}
	lifetime := DefaultLifetime
	if forPeople {
		use = []string{UseClient}
		names = nil
		lifetime = DefaultPersonLifetime
		c.CommonName = cmp.Or(c.CommonName, TemplateName)
	}

	if len(e.use) > 0 {
		use = e.use
	}
	if len(e.names) > 0 {
		names = e.names
	}

	for _, n := range names {
		c.Names = append(c.Names, canonicalName(n))
	}
	c.KeepsVariables = c.HasVariable()
	c.Use = unique(use, nil)
	c.Seconds = int64(lifetime / time.Second)
	return c
}

// unique returns a sorted copy of list without duplicates. If spell is not nil, it is first applied to
// each element to normalize it.
func unique(list []string, spell func(string) string) (out []string) {
	for _, s := range list {
		if spell != nil {
			s = spell(s)
		}
		out = append(out, s)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func canonicalSelector(s string) string {
	if node, ok := strings.CutPrefix(s, ToNode); ok {
		return ToNode + canonicalName(node)
	}
	return s
}

// canonicalName normalizes a host name, which may contain templates or a wildcard. It does not reject
// invalid names; Config.Check reports those later.
func canonicalName(s string) string {
	if hasTemplate(s) {
		return lowerOutsideTemplates(strings.TrimSuffix(s, "."))
	}
	host := strings.TrimPrefix(s, wildcard)
	name, err := cluster.ParseName(host)
	if err != nil {
		return s
	}
	return strings.TrimSuffix(s, host) + string(name)
}

// lowerOutsideTemplates converts the ASCII letters in s to lower case, except inside templates such as
// {name}.
func lowerOutsideTemplates(s string) string {
	inside := false
	return strings.Map(func(r rune) rune {
		inside = r == '{' || (inside && r != '}')
		if !inside && 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, s)
}

// parseLifetime converts a duration such as 30d or 12h into seconds.
func parseLifetime(s string) (seconds int64, err error) {
	d, err := usertext.ParseDuration(s)
	if err != nil || d%time.Second != 0 {
		return 0, fmt.Errorf("%.40q: want a duration such as 12h, 30d or 4w", s)
	}
	return int64(d / time.Second), nil
}
