package grants

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Config is the parsed grants file. Its lists are sorted by name.
type Config struct {
	Authorities []string `json:"authorities,omitempty"`
	Grants      []Grant  `json:"grants,omitempty"`
	// Renew maps a CA's name to its rotation mode, for the CAs whose table in the grants file sets the
	// "renew" key.
	Renew map[string]RenewMode `json:"renew,omitempty"`
}

// RenewMode specifies whether the key rotation of a CA advances to its next phase automatically or on
// the administrator's command.
type RenewMode string

// The values of a CA's "renew" key in the grants file.
const (
	RenewAutomatic RenewMode = "automatic" // the master advances a rotation once all services have confirmed
	RenewManual    RenewMode = "manual"    // the administrator advances a rotation with renew-crypto --step
)

// Grant assigns a certificate, a CA's root certificates, a secret or a file to nodes or people. Exactly
// one of Certificate, Trust, Secret and File is set, and at most one of Reload and Restart.
type Grant struct {
	Name        string       `json:"name"`
	To          []string     `json:"to"` // selectors for the recipients; see Facts.Selects
	Certificate *Certificate `json:"certificate,omitempty"`
	Secret      string       `json:"secret,omitempty"`   // name of a stored secret
	File        string       `json:"file,omitempty"`     // name of a stored file, in which {name} and {addresses} are replaced
	Verbatim    bool         `json:"verbatim,omitempty"` // deliver File without replacing any templates
	Group       string       `json:"group,omitempty"`    // Unix group that may read the files, in addition to root
	Reload      string       `json:"reload,omitempty"`   // systemd unit that is reloaded after a change
	Restart     string       `json:"restart,omitempty"`  // systemd unit that is restarted after a change, on one node at a time
	Trust       string       `json:"trust,omitempty"`    // CA whose root certificates and revocation lists the nodes get
	// ShortName is true if {short_name} is also replaced in File. This requires an explicit "templates
	// = true" in the grant, because files stored for releases before 0.3.0 may contain that text
	// literally.
	ShortName bool   `json:"short_name,omitempty"`
	AlsoTrust string `json:"also_trust,omitempty"` // second CA whose root certificates and revocation lists are included
	Check     string `json:"check,omitempty"`      // HOST:PORT at which the service presents the certificate
}

// Unit returns the systemd unit that the grant reloads or restarts, or "".
func (g *Grant) Unit() string { return cmp.Or(g.Reload, g.Restart) }

// Authority returns the name of the CA that the grant's "certificate" or "trust" key refers to, or ""
// if it has neither.
func (g *Grant) Authority() string {
	if g.Certificate != nil {
		return g.Certificate.Authority
	}
	return g.Trust
}

// Trusts reports whether the grant's files include the root certificates of the named CA.
func (g *Grant) Trusts(authority string) bool {
	return authority != "" && (g.Authority() == authority || g.AlsoTrust == authority)
}

// IsForPeople reports whether the grant is for administrators rather than nodes. A grant cannot be for
// both.
func (g *Grant) IsForPeople() bool {
	return slices.ContainsFunc(g.To, func(s string) bool { return strings.HasPrefix(s, ToAdmin) })
}

// Certificate describes the certificates of a grant.
type Certificate struct {
	Authority string   `json:"authority"`
	Use       []string `json:"use"`   // UseServer, UseClient or both
	Names     []string `json:"names"` // DNS names and IP addresses, which may contain templates; empty for people
	Seconds   int64    `json:"seconds"`
	PKCS12    bool     `json:"pkcs12,omitempty"`
	// CommonName and Organizations form the certificate's subject, and may contain templates. If empty,
	// they default to the first DNS name and "Rolekey", respectively.
	CommonName    string   `json:"common_name,omitempty"`
	Organizations []string `json:"organizations,omitempty"`

	// KeepsVariables is true if the subject contains a variable, such as ${name}, which is not expanded.
	// It is false in a grant that was stored below LevelVariables, because the master and the node must
	// derive the same subject. The variable is then expanded like any template.
	KeepsVariables bool `json:"keeps_variables,omitempty"`
}

// Lifetime returns how long a certificate is valid.
func (c *Certificate) Lifetime() time.Duration { return time.Duration(c.Seconds) * time.Second }

// The values of Certificate.Use, which say whether a certificate is for a TLS server or a TLS client.
const (
	UseServer = "server"
	UseClient = "client"
)

// Limits on the grants file, on stored secrets and files, and on certificate lifetimes.
const (
	MaxText        = 256 << 10 // size of the grants file in bytes
	MaxGrants      = 2000
	MaxAuthorities = 16
	MaxNames       = 32 // names per certificate, before templates are expanded
	MaxSelectors   = 64
	MaxValue       = 64 << 10 // size of one secret or file in bytes
	MaxValues      = 16 << 20 // total size of all secrets and files in bytes
	MaxNameLength  = 63
	MinLifetime    = time.Hour
	MaxLifetime    = 366 * 24 * time.Hour
	LifetimeCA     = 10 * 366 * 24 * time.Hour
)

// DefaultLifetime is how long a node's certificate is valid if its grant sets no lifetime.
const DefaultLifetime = 30 * 24 * time.Hour

// Grant returns the grant with this name, or nil.
func (c *Config) Grant(name string) *Grant {
	i, ok := slices.BinarySearchFunc(c.Grants, name, func(g Grant, name string) int { return strings.Compare(g.Name, name) })
	if !ok {
		return nil
	}
	return &c.Grants[i]
}

// ResolveRenewMode returns the rotation mode of the named CA. If the grants file sets none, rotation is
// automatic only if every node grant that trusts the CA specifies a systemd unit. Without a unit,
// nothing can confirm that a service has loaded the new files.
func (c *Config) ResolveRenewMode(authority string) RenewMode {
	if mode := c.Renew[authority]; mode != "" {
		return mode
	}
	for i := range c.Grants {
		if g := &c.Grants[i]; g.Trusts(authority) && g.Unit() == "" && !g.IsForPeople() {
			return RenewManual
		}
	}
	return RenewAutomatic
}

// IsExtended reports whether c uses a feature that releases before 0.3.0 cannot read, or would
// interpret differently.
func (c *Config) IsExtended() bool {
	return len(c.Renew) > 0 || slices.ContainsFunc(c.Grants, func(g Grant) bool { return g.isExtended() })
}

func (g *Grant) isExtended() bool {
	if c := g.Certificate; c != nil && (c.HasSubject() || slices.ContainsFunc(c.Names, isComposedName)) {
		return true
	}
	return g.Verbatim || g.ShortName || g.Restart != "" || g.Trust != "" || g.IsForPeople()
}
