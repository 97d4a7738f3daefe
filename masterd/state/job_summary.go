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

// maxSummary returns the maximum length of a job's summary, in bytes. The limit is higher once the
// feature level shows that all replicas support long summaries.
func (s *State) maxSummary() int {
	if s.FeatureLevel < LevelAnswers {
		return MaxSummary
	}
	return MaxLongSummary
}

// fitted returns c prepared for submission to s. It shortens summaries that are too long, sets Revokes
// if a full queue may accept the job, and sets Person if the feature level allows it.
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
