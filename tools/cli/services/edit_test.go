package services

import (
	"regexp"
	"testing"

	"rolekey/internal/grants"
)

// TestExampleGrants: the example works when its comment marks are removed.
func TestExampleGrants(t *testing.T) {
	text := regexp.MustCompile(`(?m)^# (\[|[a-z_]+ = )`).ReplaceAllString(exampleGrants, "$1")
	c, err := grants.Parse("example", text)
	if err != nil || len(c.Grants) != 4 || len(c.Authorities) != 1 || c.Grants[1].Certificate == nil && c.Grants[2].Certificate == nil {
		t.Errorf("%v: %+v", err, c)
	}
	if c, err := grants.Parse("example", exampleGrants); err != nil || len(c.Grants) > 0 {
		t.Errorf("as it is: %v, %+v", err, c)
	}
}
