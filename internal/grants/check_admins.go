package grants

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The minimum and default lifetimes of a person's certificate. They are short because some servers do
// not check revocation lists.
const (
	MinPersonLifetime     = time.Minute
	DefaultPersonLifetime = time.Hour
)

// maxPerson is the maximum length of a person's name. It duplicates candmap.MaxPersonName, because this
// package must not import candmap.
const maxPerson = 64

// checkPerson accepts the same names as candmap.CheckPersonName.
func checkPerson(name string) error {
	if name == "" || len(name) > maxPerson || findDisallowed(name, letters+digits+"._@+-") != "" || findDisallowed(name[:1], letters+digits) != "" {
		return fmt.Errorf("person %.80q: want 1 to %d letters, digits and . _ @ + -, beginning with a letter or digit", name, maxPerson)
	}
	return nil
}

// ListPeople returns the names of the people whom the grant selects.
func (g *Grant) ListPeople() (names []string) {
	for _, s := range g.To {
		if name, ok := strings.CutPrefix(s, ToAdmin); ok {
			names = append(names, name)
		}
	}
	return names
}

// checkPersonKeys validates a grant for people. It rejects the selectors and keys that are allowed only
// in grants for nodes.
func (g *Grant) checkPersonKeys(at keyPath) error {
	if i := slices.IndexFunc(g.To, func(s string) bool { return !strings.HasPrefix(s, ToAdmin) }); i >= 0 {
		return wrong(at(keyTo), "a grant is for people or for nodes: make another grant for %s", g.To[i])
	}
	if kinds := g.listKinds(); g.Certificate == nil {
		return wrong(at(kinds[:min(1, len(kinds))]...), "people get only certificates: write %s", `certificate = "AUTHORITY"`)
	}
	keys := []string{keyGroup, keyReload, keyRestart, keyNames, keyPKCS12, keyAlsoTrust, keyCheck}
	isSet := []bool{g.Group != "", g.Reload != "", g.Restart != "", len(g.Certificate.Names) > 0, g.Certificate.PKCS12, g.AlsoTrust != "", g.Check != ""}
	if i := slices.Index(isSet, true); i >= 0 {
		return wrong(at(keys[i]), "this key is for nodes, and the grant is for people")
	}
	return nil
}

// checkForPeople validates the certificate settings of a grant for people. It also checks that each
// given person's name yields a valid certificate subject.
func (c *Certificate) checkForPeople(at keyPath, people []string) error {
	switch {
	case !slices.Equal(c.Use, []string{UseClient}):
		return wrong(at(keyUse), "people get only client certificates: remove this line")
	case !c.lastsAtLeast(MinPersonLifetime):
		return wrong(at(keyLifetime), "want 1m to 366d")
	case c.CommonName == "":
		return wrong(at(keyCommonName), "a person's certificate needs a common name")
	}

	if err := c.checkSubject(at, TemplateName); err != nil {
		return err
	}
	for _, name := range people {
		if err := c.ResolveSubject(name).checkFit(at, name); err != nil {
			return err
		}
	}
	return nil
}
