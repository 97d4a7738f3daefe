package main

import (
	"go/ast"
	"strings"
)

func buildMetrics(src source) *page {
	p := startReference("metrics", "Metrics", `Both daemons serve these Prometheus metrics at /metrics, along
with the usual "process_*" metrics. A request from another machine gets only those listed as public. For
addresses and scraping, see docs/monitoring.rst#metrics-and-health-checks.`)

	for _, dir := range []string{"internal/monitor", "noded", "masterd"} {
		group := ""
		for _, v := range src.listValues(dir) {
			call, ok := v.expr.(*ast.CallExpr)
			if !ok || readName(call.Fun) != "Gauge" && readName(call.Fun) != "Counter" {
				continue
			}

			if v.group != group {
				group = v.group
				p.addHeading(group, "=")
			}
			p.addDefinition(describeMetric(call), strings.ToLower(readName(call.Fun)))
		}

		if group == "" {
			p.reportDefect(dir + " declares no metrics")
		}
	}
	return p
}

// describeMetric extracts a metric's name, labels and help text from a call of monitor.Gauge or
// monitor.Counter.
func describeMetric(call *ast.CallExpr) entry {
	e := entry{readString(call.Args[0]), readString(call.Args[1])}
	var labels []string
	for _, label := range call.Args[2:] {
		labels = append(labels, readString(label))
	}
	if labels != nil {
		e.name += "{" + strings.Join(labels, ",") + "}"
	}
	return e
}
