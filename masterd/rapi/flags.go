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

// queryFlag is a parameter of the query that is on or off, as in ?bulk=1. Some have two
// spellings.
type queryFlag []string

// The flags that there are.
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

	flagLock = queryFlag{"lock"} // Ganeti's, for reads that wait for locks; Rolekey's take none

	queryFlags = slices.Concat(flagBulk, flagLock, flagForce, flagAutoPromote, flagDryRun,
		flagNoRotate, flagIgnoreHooks, flagUnmanagedToo, flagKillProcesses, flagEvenIfDrained)
)

// integer matches what Python's int() reads, as Ganeti does.
var integer = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*[+-]?[0-9]+(_[0-9]+)*\s*$`) })

// yes lists the words that switch a flag on, too: release 0.1.0 accepted them. It also
// took "no" and "false" for yes, so these are refused, as by Ganeti.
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
