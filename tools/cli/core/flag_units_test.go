package core

import (
	"testing"

	"rolekey/masterd/query"
)

func TestUnits(t *testing.T) {
	for unit, want := range map[UnitFlag]string{"": "", "m": "", "g": "1.5", "t": "0.0", "h": "1.5G"} {
		if got := unit.FormatSize(query.Cell{Value: 1536}, true); got.Text != want {
			t.Errorf("--units %s: %q, want %q", unit, got.Text, want)
		}
	}
}
