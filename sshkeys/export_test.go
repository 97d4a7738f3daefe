package sshkeys

import (
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
)

// TestExportEndsInTimeInEveryZone: neither line of a key outlasts the person's access.
func TestExportEndsInTimeInEveryZone(t *testing.T) {
	_, key, err := Generate(cluster.DefaultSSHKey, "test")
	if err != nil {
		t.Fatal(err)
	}
	until := time.Date(2027, 3, 1, 18, 0, 0, 0, time.UTC)
	lines, err := Person{Name: "bob", Until: until}.ExportKey(key, 0)
	if err != nil || len(lines) != 2 || strings.Contains(lines[1], `Z" `) {
		t.Fatalf("%q, %v", lines, err)
	}
	for hours := -12; hours <= 14; hours++ {
		for i, line := range lines {
			end, ok := parseExpiry(strings.Split(line, `"`)[1], time.FixedZone("", hours*60*60))
			if !ok || end.After(until) || i == 0 && !end.Equal(until) {
				t.Errorf("UTC%+d: %s ends at %s", hours, line, end)
			}
		}
	}
	if _, err := (Person{Name: "bob\nssh-ed25519"}).ExportKey(key, 0); err == nil {
		t.Error("a name with a newline is exported")
	}
}
