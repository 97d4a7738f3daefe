package vcluster

import (
	"rolekey/internal/finding"
	"rolekey/tests/internal/agreement"
)

// WantAgreement asserts that the master's status, page and metric show a failure within a minute.
// It returns the finding of the status.
func (c *Cluster) WantAgreement(want agreement.Failure) finding.Finding {
	c.t.Helper()
	master := c.Master()
	readMetrics := func() ([]byte, error) {
		_, text := c.getMonitorPage(master.Masterd(), "/metrics")
		return []byte(text), nil
	}
	return agreement.Want(c.t, agreement.Master{ReadAPI: master.Ask, ReadMetrics: readMetrics}, agreement.Promised, want)
}
