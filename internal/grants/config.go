package grants

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Config is what the administrator's file says. Its lists are sorted by name.
type Config struct {
	Authorities []string `json:"authorities,omitempty"`
	Grants      []Grant  `json:"grants,omitempty"`
	// Renew has the authorities whose table sets the key renew.
	Renew map[string]RenewMode `json:"renew,omitempty"`
}

// RenewMode says who starts the later phases of an authority's rotation.
type RenewMode string

// The values of the key renew.
const (
	RenewAutomatic RenewMode = "automatic" // the master, when all services have confirmed
	RenewManual    RenewMode = "manual"    // root, with renew-crypto --step
)

// Grant says who gets what. Exactly one of Certificate, Trust, Secret and File is set, and at most
// one of Reload and Restart.
type Grant struct {
	Name        string       `json:"name"`
	To          []string     `json:"to"` // selectors: see Facts.Selects
	Certificate *Certificate `json:"certificate,omitempty"`
	Secret      string       `json:"secret,omitempty"`   // name of a secret
	File        string       `json:"file,omitempty"`     // name of a text, in which {name} and {addresses} are replaced
	Verbatim    bool         `json:"verbatim,omitempty"` // nothing is replaced in File
	Group       string       `json:"group,omitempty"`    // may read the files, beside root
	Reload      string       `json:"reload,omitempty"`   // systemd unit that is reloaded after a change
	Restart     string       `json:"restart,omitempty"`  // systemd unit that is restarted after a change, on one node at a time
	Trust       string       `json:"trust,omitempty"`    // authority whose roots and revocation lists the nodes get
	// ShortName is set if {short_name}, too, is replaced in File. It takes templates = true, because
	// files that were stored for releases before 0.3.0 may contain that text.
	ShortName bool   `json:"short_name,omitempty"`
	AlsoTrust string `json:"also_trust,omitempty"` // a second authority whose roots and revocation lists are in the files
	Check     string `json:"check,omitempty"`      // HOST:PORT at which the service presents the certificate
}

// Unit returns the systemd unit that the grant reloads or restarts, or "".
func (g *Grant) Unit() string { return cmp.Or(g.Reload, g.Restart) }

// Authority returns the authority that the key certificate or trust names, or "".
func (g *Grant) Authority() string {
	if g.Certificate != nil {
		return g.Certificate.Authority
	}
	return g.Trust
}

// Trusts reports whether the roots of an authority are among the grant's files.
func (g *Grant) Trusts(authority string) bool {
	return authority != "" && (g.Authority() == authority || g.AlsoTrust == authority)
}

// IsForPeople reports whether people get the grant. Such a grant selects no node.
func (g *Grant) IsForPeople() bool {
	return slices.ContainsFunc(g.To, func(s string) bool { return strings.HasPrefix(s, ToAdmin) })
}

// Certificate describes the certificates of a grant.
type Certificate struct {
	Authority string   `json:"authority"`
	Use       []string `json:"use"`   // UseServer, UseClient
	Names     []string `json:"names"` // DNS names and IP addresses, with templates; none for people
	Seconds   int64    `json:"seconds"`
	PKCS12    bool     `json:"pkcs12,omitempty"`
	// CommonName and Organizations are the subject, with templates. Empty: the first DNS name, and Rolekey.
	CommonName    string   `json:"common_name,omitempty"`
	Organizations []string `json:"organizations,omitempty"`
}

// Lifetime returns how long a certificate is valid.
func (c *Certificate) Lifetime() time.Duration { return time.Duration(c.Seconds) * time.Second }

// What a certificate may be used for.
const (
	UseServer = "server"
	UseClient = "client"
)

// Limits.
const (
	MaxText        = 256 << 10 // bytes of the administrator's file
	MaxGrants      = 2000
	MaxAuthorities = 16
	MaxNames       = 32 // of one certificate, as in the file
	MaxSelectors   = 64
	MaxValue       = 64 << 10 // bytes of a secret or a file
	MaxValues      = 16 << 20 // bytes of all secrets and files
	MaxNameLength  = 63
	MinLifetime    = time.Hour
	MaxLifetime    = 366 * 24 * time.Hour
	LifetimeCA     = 10 * 366 * 24 * time.Hour
)

// DefaultLifetime is how long a certificate is valid if the file does not say it.
const DefaultLifetime = 30 * 24 * time.Hour

// Grant returns the grant with this name, or nil.
func (c *Config) Grant(name string) *Grant {
	i, ok := slices.BinarySearchFunc(c.Grants, name, func(g Grant, name string) int { return strings.Compare(g.Name, name) })
	if !ok {
		return nil
	}
	return &c.Grants[i]
}

// ResolveRenewMode returns how an authority is rotated. Without the key renew, it is automatic
// only if each of its grants for nodes names a unit, because only a unit can confirm a phase.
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

// IsExtended reports whether the description has something that releases before 0.3.0 cannot
// read, or would read differently.
func (c *Config) IsExtended() bool {
	return len(c.Renew) > 0 || slices.ContainsFunc(c.Grants, func(g Grant) bool { return g.isExtended() })
}

func (g *Grant) isExtended() bool {
	if c := g.Certificate; c != nil && (c.HasSubject() || slices.ContainsFunc(c.Names, isComposedName)) {
		return true
	}
	return g.Verbatim || g.ShortName || g.Restart != "" || g.Trust != "" || g.IsForPeople()
}
