package rapi_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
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

// TestDroppedAuthorityKeepsItsKey: the CA is dropped below the level of dormant CAs, and again at it.
func TestDroppedAuthorityKeepsItsKey(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})
	root := b.state().Grants.Authority("services").Roots[0].Cert

	b.wantWarning("# none\n", "It is kept without grants")
	if mode := b.state().Grants.Config.ResolveRenewMode("services"); mode != grants.RenewManual {
		t.Errorf("the rotation of the CA is %s, so a demotion would replace its key", mode)
	}

	b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelDormant})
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

// TestDroppedAuthorityRefusesNoFile: without dormant CAs, there is no room to keep the CA.
func TestDroppedAuthorityRefusesNoFile(t *testing.T) {
	b := newGrantsBench(t)
	b.put(wire.GrantsPut{Text: described3})

	var full strings.Builder
	for i := range grants.MaxAuthorities {
		fmt.Fprintf(&full, "[authority.ca%d]\n", i)
	}
	b.wantWarning(full.String(), "This deletes it with its key")
}

// TestVariableInSubjectNeedsItsLevel: a node of an earlier release would refuse the literal subject.
func TestVariableInSubjectNeedsItsLevel(t *testing.T) {
	const text = "[authority.ca]\n[grant.x]\nto = ['all']\ncertificate = 'ca'\ncommon_name = '${name}'\n"
	for level, want := range map[int]string{grants.LevelVariables - 1: "$db", grants.LevelVariables: "${name}"} {
		b := newGrantsBench(t)
		if level > b.state().FeatureLevel {
			b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: level})
		}
		b.wantWarning(text, "write {name}, not ${name}")

		if got := b.state().Grants.Config.Grant("x").Certificate.ResolveSubject("db").CommonName; got != want {
			t.Errorf("level %d: the common name is %q, want %q", level, got, want)
		}
	}
}
