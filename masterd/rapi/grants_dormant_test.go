package rapi_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
)

// wantWarning applies text, first as a dry run, and checks that both plans have the given warning.
func (b *bench) wantWarning(text, want string) {
	b.t.Helper()
	for _, dry := range []bool{true, false} {
		if got := strings.Join(b.put(wire.GrantsPut{Text: text, DryRun: dry}).Warnings, "\n"); !strings.Contains(got, want) {
			b.t.Errorf("dry run %t: got %q, want %q", dry, got, want)
		}
	}
}

func TestDroppedAuthorityKeepsItsKey(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	root := b.state().Grants.Authority("services").Roots[0].Cert

	b.wantWarning("# none\n", "It stays dormant for 30 days")
	var shown wire.Grants
	if b.want("GET", "/2/grants", "", &shown); len(shown.Authorities) > 0 {
		t.Errorf("the dormant CA is shown: %+v", shown)
	}

	b.wantWarning(described3, "the dormant authority services comes back")
	if !bytes.Equal(b.state().Grants.Authority("services").Roots[0].Cert, root) {
		t.Error("the CA has another root certificate")
	}
}

// TestDroppedAuthorityRefusesNoFile: a dormant CA does not count towards the limit of the file.
func TestDroppedAuthorityRefusesNoFile(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})

	var full strings.Builder
	for i := range grants.MaxAuthorities {
		fmt.Fprintf(&full, "[authority.ca%d]\n", i)
	}
	b.wantWarning(full.String(), "It stays dormant for 30 days")
}

func TestVariableInSubjectIsKept(t *testing.T) {
	b := newGrantsBench(t)
	b.wantWarning("[authority.ca]\n[grant.x]\nto = ['all']\ncertificate = 'ca'\ncommon_name = '${name}'\n", "write {name}, not ${name}")

	if got := b.state().Grants.Config.Grant("x").Certificate.ResolveSubject("db").CommonName; got != "${name}" {
		t.Errorf("the common name is %q, want ${name}", got)
	}
}
