package main

import (
	"fmt"
	"go/token"
	"go/types"
	"strconv"
	"strings"
	"time"

	"rolekey/internal/grants"
	"rolekey/pki"
	"rolekey/tools/console"
)

func buildLimits(src source) *page {
	p := startReference("limits", "Numeric limits", `Rolekey refuses a request that exceeds one of these
limits, and changes nothing. The ranges of settings are in docs/reference/settings.rst. For what Rolekey
does not do, and for the cluster sizes that were tested, see docs/limits.rst.`)

	for _, group := range limitGroups {
		rows := [][]string{{"What", "Limit"}}
		for _, l := range group.limits {
			rows = append(rows, []string{l.label, l.formatValue(p, src)})
		}

		p.addHeading(group.title, "=")
		p.addTable(rows)
	}

	p.addHeading("Lifetimes", "=")
	p.addTable([][]string{
		{"What", "Range"},
		{"Join token", formatRange(pki.MinTTL, pki.MaxTTL)},
		{"Administrator's certificate for the remote API", "up to " + console.FormatDuration(pki.MaxLifetimeAdmin)},
		{"Certificate that a grant gives to a node", formatRange(grants.MinLifetime, grants.MaxLifetime)},
		{"Certificate that a grant gives to a person", formatRange(grants.MinPersonLifetime, grants.MaxLifetime)},
	})

	addReportLimits(p, src)
	return p
}

// evaluateConstant returns the value of an integer constant in src, named as "DIRECTORY.NAME". The
// constant's expression must not refer to other constants.
func evaluateConstant(src source, constant string) (int, error) {
	dir, name, _ := strings.Cut(constant, ".")
	for _, v := range src.listValues(dir) {
		if v.name != name {
			continue
		}
		result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, types.ExprString(v.expr))
		if err != nil {
			return 0, fmt.Errorf("%s: %w", constant, err)
		}
		return strconv.Atoi(fmt.Sprint(result.Value))
	}
	return 0, fmt.Errorf("%s does not exist", constant)
}

func formatBytes(n int) string {
	switch {
	case n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}

func formatRange(least, most time.Duration) string {
	return console.FormatDuration(least) + " to " + console.FormatDuration(most)
}
