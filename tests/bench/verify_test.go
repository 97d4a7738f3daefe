package main

import (
	"errors"
	"testing"

	"rolekey/internal/testing/lab"
)

// TestCountLogins: a run that left attempts out is not measured.
func TestCountLogins(t *testing.T) {
	const whole = "  - NOTICE: 44 unauthorized calls and 9 unauthorized logins were rejected; the nodes' audit logs show the calls with request id 1.\n"
	nodes := make([]lab.Node, 8)
	if n, err := countLogins([]byte(whole), nodes); n != 9 || err != nil {
		t.Errorf("got %d, %v; want 9", n, err)
	}
	for _, report := range []string{
		whole + "  - NOTICE: Of these logins 1 were rejected in an earlier run, less than 15 s ago, and were not repeated",
		whole + "  - NOTICE: 2 attempts between nodes that are not candidates did not arrive, because of a firewall",
		"  - NOTICE: 44 unauthorized calls and 8 unauthorized logins were rejected;",
	} {
		if _, err := countLogins([]byte(report), nodes); !errors.Is(err, errShortened) {
			t.Errorf("%q: got %v, want %v", report, err, errShortened)
		}
	}
}
