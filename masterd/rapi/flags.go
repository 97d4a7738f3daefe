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

// parameter is a URL query parameter. It lists the accepted spellings, since some parameters have two.
// A flag is a boolean parameter, as in ?bulk=1.
type parameter []string

// listValues returns the values that q has for p, under any of its spellings.
func (p parameter) listValues(q url.Values) (values []string) {
	for _, name := range p {
		values = append(values, q[name]...)
	}
	return values
}

// The boolean query parameters that the API accepts.
var (
	flagBulk          = parameter{"bulk"}
	flagForce         = parameter{"force"}
	flagAutoPromote   = parameter{"auto-promote", "auto_promote"}
	flagDryRun        = parameter{"dry-run", "dry_run"}
	flagNoRotate      = parameter{"no-rotate", "no_rotate"}
	flagIgnoreHooks   = parameter{"ignore-hooks", "ignore_hooks"}
	flagEvenIfDrained = parameter{"even-if-drained"}
	flagUnmanagedToo  = parameter{opcode.UnmanagedToo}
	flagKillProcesses = parameter{opcode.KillProcesses}

	// flagLock is accepted and ignored. In Ganeti it makes a read wait for locks, but Rolekey's reads
	// take no locks.
	flagLock = parameter{"lock"}

	queryFlags = []parameter{
		flagBulk, flagLock, flagForce, flagAutoPromote, flagDryRun,
		flagNoRotate, flagIgnoreHooks, flagUnmanagedToo, flagKillProcesses, flagEvenIfDrained,
	}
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
		return hintedError{badRequest("Unable to parse the query"), "separate parameters with &, and write ; as %3B and % as %25"}
	}
	for _, name := range slices.Concat(queryFlags...) {
		for _, value := range q[name] {
			if _, ok := isOn(value); !ok {
				return refuseFlagValue(name)
			}
		}
	}
	return nil
}

func refuseFlagValue(name string) error {
	return hintedError{badRequest(fmt.Sprintf("Invalid value for the '%s' parameter", name)), fmt.Sprintf("write %s=1 or %[1]s=0", name)}
}

// hasFlag reports whether a flag is on, in a query that checkQuery has accepted.
func hasFlag(r *http.Request, flag parameter) bool {
	return slices.ContainsFunc(flag.listValues(r.URL.Query()), func(value string) bool {
		on, _ := isOn(value)
		return on
	})
}
