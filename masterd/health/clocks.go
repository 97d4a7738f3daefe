package health

import (
	"time"

	"rolekey/candmap/clocks"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// fixClockAdvice is the advice that is shown instead of the usual remedies when clock skew explains a
// fault.
var fixClockAdvice = finding.GiveAdvice("correct the clock that is reported as wrong; this then ends automatically")

func (f *Facts) readLease() time.Duration {
	if head := f.State.HeadMap(); head != nil {
		return head.Lease()
	}
	return 0
}

// FindReading returns the last reading of n's clock, relative to f.Now. ok is false if the node has not
// joined, is offline, does not answer, or has not reported its time.
func (f *Facts) FindReading(n *state.Node) (r clocks.Reading, ok bool) {
	c := f.Contacts[n.UUID]
	return c.Clock, c.Clock.Node != "" && !c.Failed && n.Joined && !n.Flags.Offline
}

func (f *Facts) compareClocks() finding.List {
	var readings []clocks.Reading
	for _, n := range f.State.Nodes {
		if r, ok := f.FindReading(n); ok {
			readings = append(readings, r)
		}
	}
	if len(readings) == 0 {
		return ReportMasterLapse(f.State, f.Now)
	}
	return clocks.ListFindings(readings, clocks.FindAllowance(f.State.FeatureLevel, f.readLease()), f.Now)
}

// ReportMasterLapse checks the master's clock when no other clock can be read. It returns a finding if
// the given time is more than pki.Grace past the expiry of the master's own certificate. Such a time
// suggests that the clock is wrong.
func ReportMasterLapse(s *state.State, now time.Time) finding.List {
	if n := s.Node(s.Master); n != nil {
		if cert, err := pki.ParseCertDER(n.Certs.Server); err == nil && now.After(cert.NotAfter.Add(pki.Grace)) {
			return finding.List{clocks.ReportLapse(n.Name, now, cert.NotAfter)}
		}
	}
	return nil
}
