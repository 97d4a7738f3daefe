package core

import (
	"errors"
	"fmt"
	"testing"

	"rolekey/cluster"
	"rolekey/tools/console"
)

func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{errors.New("x"), 1},
		{console.UsageError("x"), 1},
		{&PrereqError{}, 1},
		{&console.ExitError{Code: console.ExitPending, Text: ""}, 3},
		{cluster.Errorf(cluster.CodeNoQuorum, "x"), 4},
		{fmt.Errorf("wait: %w", cluster.Errorf(cluster.CodeNoQuorum, "x")), 4},
		{cluster.Errorf(cluster.CodeNoMap, "x"), 5},
		{cluster.Errorf(cluster.CodeNotMaster, "x"), 11},
		{cluster.Errorf(cluster.CodeUnavailable, "x"), 1},
		{&console.ExitError{Code: console.ExitUnknownField, Text: "x"}, 14},
		{errors.Join(nil, &console.ExitError{Code: console.ExitPending, Text: ""}), 3},
	} {
		if got := FindExitCode(c.err); got != c.want {
			t.Errorf("%v: %d, want %d", c.err, got, c.want)
		}
	}
}
