package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"rolekey/internal/report/audit"
)

// jobsPerWeek is the number of jobs in a week of masterd's log. A year's changes fit one answer.
const jobsPerWeek = 70

// changeHistory generates masterd's log. Each job adds a person, and has three lines.
type changeHistory struct {
	isReplicated bool // true if the lines name their raft entries, as those do that each candidate logs

	jobs int
	last audit.Link // the previous line
}

// makeWeek returns the lines of the week that follows the weeks of the earlier calls.
func (h *changeHistory) makeWeek(start time.Time, random *rand.Rand) (_ []byte, err error) {
	var text bytes.Buffer
	for n := range jobsPerWeek {
		h.jobs++
		job, person := fmt.Sprint("job ", h.jobs), fmt.Sprint("person", h.jobs)
		summary, request := "CLUSTER_ADMIN("+person+")", fmt.Sprintf("%016x", random.Uint64())

		for i, l := range []audit.Line{
			{Act: audit.JobSubmitted, Op: summary, Target: job},
			{Act: audit.ChangeCommitted, Op: "admin", Target: person, After: audit.Values{"administrator": "added", "ssh": makeFingerprint(h.jobs)}},
			{Act: audit.JobEnded, Op: summary, Target: job},
		} {
			l.Time = start.Add(time.Duration(n)*week/jobsPerWeek + time.Duration(i)*time.Millisecond).UTC()
			l.RequestID = request
			err = errors.Join(err, json.NewEncoder(&text).Encode(h.completeLine(l)))
		}
	}
	return text.Bytes(), err
}

// completeLine adds the members that all lines have, and links a replicated line to the previous one.
func (h *changeHistory) completeLine(l audit.Line) audit.Line {
	l.Node = "node.lab.test"
	l.Daemon = "masterd"
	l.Outcome = audit.OK
	l.Actor = "root (local socket)"
	l.MapVersion = fmt.Sprint("1.", h.jobs)
	if !h.isReplicated {
		return l
	}

	l.Epoch = 1
	l.Index = h.last.Index + 1
	l.Follows = new(h.last)
	h.last = audit.Link{Index: l.Index, Time: l.Time}
	return l
}
