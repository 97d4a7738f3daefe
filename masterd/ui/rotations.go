package ui

import (
	"strings"

	"rolekey/masterd/internal/health"
)

// describeRotations makes a problem of each rotation that is more than a change on its way.
func describeRotations(h *health.Assessment) (list []Problem) {
	for _, r := range h.Rotations {
		level := health.RateRotation(r, h.Now)
		if level < health.Warning {
			continue
		}
		text := "The rotation of authority " + r.Authority + " is not finished."
		if r.IsOverdue(h.Now) {
			text = "The rotation of authority " + r.Authority + " has waited for more than a day."
		}
		detail := r.SummarizeWait()
		list = append(list, Problem{Level: levels[level], Text: text, Detail: strings.ToUpper(detail[:1]) + detail[1:], Remedy: r.DescribeRemedy()})
	}
	return list
}
