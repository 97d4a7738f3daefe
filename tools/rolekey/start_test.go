package main

import (
	"regexp"
	"strconv"
	"testing"
)

// maxStartAllocations limits what all packages of this module allocate before main. One regular
// expression takes 50 to 500; sync.OnceValue compiles it at its first use instead.
const maxStartAllocations = 3000

// TestPackagesDoLittleAtStart: every command, and every question of sshd, initialises the
// packages of all programs.
func TestPackagesDoLittleAtStart(t *testing.T) {
	t.Setenv("GODEBUG", "inittrace=1")
	trace := call(t, own(t), "rolekey", "--version").err
	lines, sum := "", 0
	for _, m := range regexp.MustCompile(`(?m)^init (rolekey/\S+) .* (\d+) allocs\n`).FindAllStringSubmatch(trace, -1) {
		n, err := strconv.Atoi(m[2])
		if err != nil {
			t.Fatal(err)
		}
		if m[1] != "rolekey/tools/rolekey" { // it includes the tests
			lines, sum = lines+m[0], sum+n
		}
	}
	if sum == 0 || sum > maxStartAllocations {
		t.Errorf("%d allocations at the start, want 1 to %d:\n%s", sum, maxStartAllocations, lines)
	}
}
