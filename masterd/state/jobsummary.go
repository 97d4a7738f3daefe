package state

import (
	"slices"

	"rolekey/internal/safetext"
)

// Summary returns a job's summary as the state stores it. A text that is too long is cut.
func (s *State) Summary(text string) string {
	const mark = "…)"
	if most := s.maxSummary(); len(text) > most {
		return safetext.CutToValidUTF8(text, most-len(mark)) + mark
	}
	return text
}

// maxSummary returns the limit, which is larger once all replicas support that.
func (s *State) maxSummary() int {
	if s.FeatureLevel < LevelAnswers {
		return MaxSummary
	}
	return MaxLongSummary
}

// fitted shortens summaries that are too long, marks jobs that a full queue accepts, and names
// the person if the cluster can store that.
func (c JobSubmit) fitted(s *State, person string) JobSubmit {
	c.Summary = slices.Clone(c.Summary)
	for i, text := range c.Summary {
		c.Summary[i] = s.Summary(text)
	}
	c.Revokes = s.mayUseReserve(c.Ops)
	c.Person = ""
	if s.FeatureLevel >= LevelVerbatim {
		c.Person = safetext.CutToValidUTF8(person, MaxActor)
	}
	return c
}

// HasJob reports whether there is an unfinished job with this summary and one opcode.
func (s *State) HasJob(summary string) bool {
	for j := range s.ActiveJobs() {
		if slices.Equal(j.Summary, []string{s.Summary(summary)}) {
			return true
		}
	}
	return false
}
