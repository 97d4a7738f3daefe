package state

import (
	"time"

	"rolekey/cluster"
)

// Limits on a stored GanetiReport. A report within them fits into one command even if JSON escapes
// every byte.
const (
	MaxGanetiFindings = 100
	MaxGanetiText     = 600
	MaxGanetiRemedy   = 600
	maxGanetiCode     = 32
)

// GanetiReport is what "rolekey ganeti status" last found on the machines.
type GanetiReport struct {
	Time     time.Time       `json:"time"` // zero if there is no report
	Findings []GanetiFinding `json:"findings,omitempty"`
}

// GanetiFinding is one problem that was found in the integration with Ganeti. Its texts may come from a
// node.
type GanetiFinding struct {
	Code    string       `json:"code"`
	Warning bool         `json:"warning,omitempty"`
	Node    cluster.Name `json:"node,omitempty"`
	Text    string       `json:"text"`
	Remedy  string       `json:"remedy"`
}

// GanetiReportChange replaces the stored GanetiReport.
type GanetiReportChange struct {
	Findings []GanetiFinding `json:"findings,omitempty"`
}

func (c *GanetiReportChange) level() int { return LevelGaneti }

func (c *GanetiReportChange) apply(d *draft) error {
	if err := d.CheckAdopted(); err != nil {
		return err
	}
	next := *d.Ganeti
	next.Report = GanetiReport{d.now, notEmpty(c.Findings)}
	d.Ganeti = &next
	return checkGanetiFindings(c.Findings)
}

func checkGanetiFindings(list []GanetiFinding) error {
	if len(list) > MaxGanetiFindings {
		return badFormat("report: more than %d findings", MaxGanetiFindings)
	}
	for i, f := range list {
		if len(f.Code) > maxGanetiCode || len(f.Text) > MaxGanetiText || len(f.Remedy) > MaxGanetiRemedy {
			return badFormat("report: finding %d is too long", i+1)
		}
	}
	return nil
}
