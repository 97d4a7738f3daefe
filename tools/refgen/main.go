// Command refgen generates man/ and docs/reference/ from the code. Run it in the top directory of
// the repository, as make reference does. README.rst says where each text comes from.
package main

import (
	"errors"
	"fmt"
	"os"

	"rolekey/tools/programs/trees"
)

func main() {
	if err := writePages(); err != nil {
		fmt.Fprintln(os.Stderr, "refgen:", err)
		os.Exit(1)
	}
}

func writePages() error {
	pages, err := buildPages()
	if err != nil {
		return err
	}
	for _, p := range pages {
		if err := os.WriteFile(p.path, []byte(p.formatText()), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// buildPages generates all reference pages and man pages. The error lists every problem found in them,
// such as a missing description.
func buildPages() ([]*page, error) {
	src, err := parseSource(os.DirFS("."))
	if err != nil {
		return nil, err
	}

	pages := []*page{
		buildSettings(src), buildConfiguration(src), buildLimits(src), buildExitCodes(), buildErrorCodes(src),
		buildFindings(src), buildReasons(src), buildAuditEvents(src), buildMetrics(src), buildRoutes(),
	}
	programs := trees.BuildAll()
	for _, program := range programs {
		pages = append(pages, buildManPage(src, program, programs))
	}

	for _, p := range pages {
		err = errors.Join(err, p.err)
	}
	return pages, err
}
