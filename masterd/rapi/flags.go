package rapi

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"rolekey/masterd/opcode"
)

// queryFlag is a boolean URL query parameter, as in ?bulk=1. It lists the parameter's accepted
// spellings, since some have two.
type queryFlag []string

// The boolean query parameters that the API accepts.
var (
	flagBulk          = queryFlag{"bulk"}
	flagForce         = queryFlag{"force"}
	flagAutoPromote   = queryFlag{"auto-promote", "auto_promote"}
	flagDryRun        = queryFlag{"dry-run", "dry_run"}
	flagNoRotate      = queryFlag{"no-rotate", "no_rotate"}
	flagIgnoreHooks   = queryFlag{"ignore-hooks", "ignore_hooks"}
	flagEvenIfDrained = queryFlag{"even-if-drained"}
	flagUnmanagedToo  = queryFlag{opcode.UnmanagedToo}
	flagKillProcesses = queryFlag{opcode.KillProcesses}

	// flagLock is accepted and ignored. In Ganeti it makes a read wait for locks, but Rolekey's reads
	// take no locks.
	flagLock = queryFlag{"lock"}

	queryFlags = slices.Concat(flagBulk, flagLock, flagForce, flagAutoPromote, flagDryRun,
		flagNoRotate, flagIgnoreHooks, flagUnmanagedToo, flagKillProcesses, flagEvenIfDrained)
)

// integer matches the strings that Python's int() accepts, which is how Ganeti parses the value of a
// flag.
var integer = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*[+-]?[0-9]+(_[0-9]+)*\s*$`) })

// yes lists the words that turn a flag on, in addition to nonzero integers, because release 0.1.0
// accepted these words. That release even treated "no" and "false" as turning a flag on. These two
// words are therefore refused, as in Ganeti.
var yes = []string{"true", "yes", "on"}

// isOn reads the value of a flag; ok is false if the value is not valid.
func isOn(value string) (on, ok bool) {
	switch {
	case value == "":
		return false, true
	case integer().MatchString(value):
		return strings.ContainsAny(value, "123456789"), true
	}
	on = slices.Contains(yes, strings.ToLower(value))
	return on, on
}

// checkQuery refuses a query that cannot be parsed, and a flag whose value means neither
// yes nor no.
func checkQuery(r *http.Request) error {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return badRequest("Unable to parse the query")
	}
	for _, name := range queryFlags {
		for _, value := range q[name] {
			if _, ok := isOn(value); !ok {
				return badRequest(fmt.Sprintf("Invalid value for the '%s' parameter", name))
			}
		}
	}
	return nil
}

// hasFlag reports whether a flag is on, in a query that checkQuery has accepted.
func hasFlag(r *http.Request, f queryFlag) bool {
	return slices.ContainsFunc(f, func(name string) bool {
		on, _ := isOn(r.URL.Query().Get(name))
		return on
	})
}
