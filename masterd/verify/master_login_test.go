package verify

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state"
)

// TestNobodyLogsInToMaster: it is an error only if somebody has keys that are meant to open the master.
func TestNobodyLogsInToMaster(t *testing.T) {
	for name, c := range map[string]struct {
		edit     func(*state.Admin)
		severity string
	}{
		"well":       {func(*state.Admin) {}, ""},
		"no place":   {func(a *state.Admin) { a.From = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/32")} }, "ERROR"},
		"expired":    {func(a *state.Admin) { a.Until = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC) }, "ERROR"},
		"a scope":    {func(a *state.Admin) { a.Scope = new(state.Scope) }, "NOTICE"},
		"no SSH key": {func(a *state.Admin) { a.SSH, a.Recipient = nil, ageKey(t) }, "NOTICE"},
	} {
		f := newField(t)
		f.admit("alice", c.edit)
		f.publish()
		f.run()
		got := f.lines
		i := slices.IndexFunc(got, func(line string) bool { return strings.Contains(line, "no administrator can log in to the master") })
		if i < 0 != (c.severity == "") || i >= 0 && !strings.HasPrefix(got[i], "  - "+c.severity+":") {
			t.Errorf("%s: %q", name, got)
		}
	}
}
