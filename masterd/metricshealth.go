package masterd

import (
	"rolekey/internal/finding"
	"rolekey/internal/monitor"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/internal/verdict"
)

// collectHealth adds the metrics of the master's assessment. None of them names a person.
func collectHealth(add monitor.Add, h *health.Assessment) {
	v, _ := verdict.Judge(h)
	for _, level := range finding.ListSeverities() {
		add(metricHealth, monitor.Bool(level == v.Level), string(level))
	}
	for _, d := range health.Descriptions() {
		add(metricConditions, float64(len(h.ListNodes(d.Condition))), string(d.Condition))
	}
	for _, n := range h.Nodes {
		collectNodeHealth(add, n)
	}
	collectRemaining(add, h.Remaining)
	add(metricReturned, float64(h.Returned))
	for _, a := range rotation.ListAuthorities(h.State) {
		add(metricRotation, h.MeasureWait(a.Name).Seconds(), a.Name)
	}
}

// collectNodeHealth adds nothing for a healthy node that does not vote, so that a large cluster
// has few series.
func collectNodeHealth(add monitor.Add, n health.Node) {
	if n.Voter {
		add(metricVoterDown, monitor.Bool(n.VoterDown), string(n.Name))
	}
	for _, f := range n.Findings {
		if health.Condition(f.Code) != health.Healthy {
			add(metricUnhealthy, 1, string(n.Name), string(f.Code), string(f.Severity))
		}
	}
}

func collectRemaining(add monitor.Add, list remaining.List) {
	type kind struct {
		severity remaining.Severity
		reason   remaining.Reason
	}
	counts := map[kind]int{{remaining.Open, remaining.Unreachable}: 0, {remaining.Listed, remaining.KnownRoot}: 0} // so that what alerts name is 0, and not absent
	for _, e := range list {
		counts[kind{e.Severity, e.Reason}]++
	}
	for k, n := range counts {
		add(metricRemaining, float64(n), string(k.severity), string(k.reason))
	}
}
