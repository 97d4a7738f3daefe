package status

import (
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/masterd/rapi/wire"
)

// ListRecords returns the findings in the form that the master stores and that --json prints.
func (r Report) ListRecords() []wire.GanetiFinding {
	records := []wire.GanetiFinding{}
	for _, f := range r.Findings {
		record := wire.GanetiFinding{
			Code:    wire.GanetiCode(f.Code),
			Warning: f.Severity != finding.Error,
			Text:    f.Text,
			Remedy:  textform.FormatRemedies(f.Remedies),
		}

		for _, node := range f.Subjects { // these findings have at most one subject
			record.Node = cluster.Name(node.Name)
			if node.Detail != "" {
				record.Text += ": " + node.Detail
			}
		}
		records = append(records, record)
	}
	return records
}
