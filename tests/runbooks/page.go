package runbooks

import (
	"strings"

	"rolekey/tests/harness/kit"
)

// parse returns the steps of one runbook of the page.
func parse(page, title string) ([]kit.Step, error) {
	return kit.Commands(page, "Runbook: "+title)
}

// titles lists the runbooks of the page.
func titles(page string) []string {
	var out []string
	for line := range strings.Lines(page) {
		if t, ok := strings.CutPrefix(strings.TrimSpace(line), "Runbook: "); ok {
			out = append(out, t)
		}
	}
	return out
}
