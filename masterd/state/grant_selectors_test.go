package state_test

import (
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/internal/grants"
)

// FuzzPersonName: a grant can name exactly the people that the map can list.
func FuzzPersonName(f *testing.F) {
	for _, name := range []string{"alice", "A.b_c@d+e-f", "-a", "a b", "é", "", strings.Repeat("a", candmap.MaxPersonName), strings.Repeat("a", candmap.MaxPersonName+1)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		c, err := grants.Parse("f", "[authority.ca]\n[grant.x]\nto = ['admin:a']\ncertificate = 'ca'")
		if err != nil {
			t.Fatal(err)
		}
		c.Grants[0].To = []string{grants.ToAdmin + name}
		if got, want := c.Check(), candmap.CheckPersonName(name); (got == nil) != (want == nil) {
			t.Errorf("%q: %v, and for the map %v", name, got, want)
		}
	})
}
