package grants

import (
	"slices"
	"strings"
	"time"
)

// Config is what the administrator's file says. Its lists are sorted by name.
type Config struct {
	Authorities []string `json:"authorities,omitempty"`
	Grants      []Grant  `json:"grants,omitempty"`
}

// Grant says who gets what. Exactly one of Certificate, Secret and File is set.
type Grant struct {
	Name        string       `json:"name"`
	To          []string     `json:"to"` // selectors: see Facts.Selects
	Certificate *Certificate `json:"certificate,omitempty"`
	Secret      string       `json:"secret,omitempty"`   // name of a secret
	File        string       `json:"file,omitempty"`     // name of a text, in which {name} and {addresses} are replaced
	Verbatim    bool         `json:"verbatim,omitempty"` // nothing is replaced in File
	Group       string       `json:"group,omitempty"`    // may read the files, beside root
	Reload      string       `json:"reload,omitempty"`   // systemd unit that is reloaded after a change
}

// Certificate describes the certificates of a grant.
type Certificate struct {
	Authority string   `json:"authority"`
	Use       []string `json:"use"`   // UseServer, UseClient
	Names     []string `json:"names"` // DNS names and IP addresses, {name}, {addresses}
	Seconds   int64    `json:"seconds"`
	PKCS12    bool     `json:"pkcs12,omitempty"`
}

// Lifetime returns how long a certificate is valid.
func (c *Certificate) Lifetime() time.Duration { return time.Duration(c.Seconds) * time.Second }

// What a certificate may be used for.
const (
	UseServer = "server"
	UseClient = "client"
)

// The templates in names and files.
const (
	TemplateName      = "{name}"      // the node's name
	TemplateAddresses = "{addresses}" // its addresses: in a file separated by spaces, in names one by one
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
