package judge

import (
	"fmt"
	"time"
)

// Denial is a time in which local root has made a node refuse a credential, and the node has said that
// it does.
type Denial struct {
	Credential, Node string
	From, Until      time.Duration
}

// findDenied finds calls that a node accepted during a denial.
func findDenied(h *History) (faults []Fault) {
	for _, d := range h.Denials {
		for _, c := range h.Calls {
			if c.Accepted && c.Way != Unlock && c.Credential == d.Credential && c.Node == d.Node && d.From < c.Begin && c.End < d.Until {
				faults = append(faults, Fault{Text: fmt.Sprintf("%s accepted %s by %s at %.3f", c.Node, c.Credential, c.Way, c.Begin.Seconds())})
			}
		}
	}
	return faults
}
