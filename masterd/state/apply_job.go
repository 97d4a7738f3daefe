package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
)

var null = json.RawMessage("null")

func (c *JobSubmit) apply(d *draft) error {
	if err := c.check(d.maxSummary()); err != nil {
		return err
	}
	if active := len(d.index.active); active >= c.limitActive(d.FeatureLevel) {
		return queueFull(active)
	}

	j := &Job{
		ID:          d.NextJob,
		Status:      JobQueued,
		Ops:         c.Ops,
		Summary:     c.Summary,
		OpStatus:    slices.Repeat([]JobStatus{JobQueued}, len(c.Ops)),
		OpResult:    slices.Repeat([]json.RawMessage{null}, len(c.Ops)),
		Log:         slices.Repeat([][]LogEntry{{}}, len(c.Ops)),
		Received:    d.now,
		Actor:       d.actor,
		Person:      c.Person,
		Reason:      d.reason,
		RequestID:   d.requestID,
		Step:        c.Step,
		Data:        c.Data,
		Progress:    []Progress{},
		Unreachable: []Unreachable{},
	}
	if d.FeatureLevel >= LevelFindings {
		j.Findings = finding.List{}
	}

	d.NextJob++
	d.putJob(j)
	d.res.JobID = j.ID
	return nil
}

func (c *JobSubmit) check(maxSummary int) error {
	if len(c.Ops) == 0 || len(c.Ops) > MaxOps || len(c.Summary) != len(c.Ops) {
		return badFormat("job: want 1 to %d opcodes with a summary each", MaxOps)
	}
	if len(c.Person) > MaxActor {
		return badFormat("job: person over %d bytes", MaxActor)
	}

	for i, op := range c.Ops {
		if len(op) > limitOp(op) {
			return badFormat("the request has %d bytes, the limit is %d", len(op), limitOp(op))
		}
		if !bytes.HasPrefix(op, []byte("{")) {
			return badFormat("job: opcode %d is not an object", i)
		}
		if len(c.Summary[i]) > maxSummary {
			return badFormat("job: summary over %d bytes", maxSummary)
		}
	}

	return checkResume(c.Step, c.Data)
}

func checkResume(step string, data json.RawMessage) error {
	if len(step) > MaxStep || len(data) > MaxData {
		return badFormat("job: step over %d or data over %d bytes", MaxStep, MaxData)
	}
	return nil
}

func (u *JobUpdate) apply(d *draft) error { return d.linkJob(u) }

// linkJob applies the job update u, or does nothing if u is nil. The update may be part of a command
// that also makes another change. If the job has already ended, linkJob returns an error and the whole
// command is refused. A canceled job therefore cannot change anything.
func (d *draft) linkJob(u *JobUpdate) error {
	if u == nil {
		return nil
	}

	old := d.Jobs[u.ID]
	if old == nil {
		return cluster.Errorf(cluster.CodeNotFound, "job %d does not exist", u.ID)
	}
	if err := u.check(old); err != nil {
		return err
	}

	d.remote = d.remote || old.remote()
	j := *old
	if err := u.storeRemaining(&j, d); err != nil {
		return err
	}
	if err := u.storeFindings(&j, d); err != nil {
		return err
	}

	u.moveTo(&j, d)
	j.dropPeople()
	u.appendLog(&j, d)

	for _, text := range u.Progress {
		j.Progress = append(slices.Clip(j.Progress), Progress{d.now, safetext.CutToValidUTF8(text, MaxLogText)})
	}
	j.Progress = j.Progress[max(0, len(j.Progress)-MaxProgress):]

	if u.Unreachable != nil {
		j.Unreachable = stampUnreachable(*u.Unreachable)
	}
	set(&j.Error, u.Error)
	set(&j.Step, u.Step)
	j.Error = safetext.CutToValidUTF8(j.Error, MaxError)
	if u.Data != nil {
		j.Data = u.Data
	}

	if err := u.storeVerify(&j, d); err != nil {
		return err
	}

	d.putJob(&j)
	d.res.JobID = cmp.Or(d.res.JobID, j.ID)
	d.forgetEnded()
	return nil
}

func (u *JobUpdate) check(j *Job) error {
	if j.Status.Ended() {
		return conflict("job %d has finished: %s", j.ID, j.Status)
	}
	if u.Status != "" && !j.Status.mayBecome(u.Status) {
		return conflict("job %d cannot go from %s to %.20q", j.ID, j.Status, u.Status)
	}

	if (u.OpStatus != nil && len(u.OpStatus) != len(j.Ops)) || (u.OpResult != nil && len(u.OpResult) != len(j.Ops)) {
		return badFormat("job %d has %d opcodes; want a status and a result for each", j.ID, len(j.Ops))
	}
	for _, s := range u.OpStatus {
		if !s.Valid() {
			return badFormat("job %d: opcode status %.20q", j.ID, s)
		}
	}
	for _, r := range u.OpResult {
		if len(r) > MaxOp {
			return cluster.Errorf(cluster.CodeTooLarge, "job %d: result over %d bytes", j.ID, MaxOp)
		}
	}

	for _, l := range u.Log {
		if l.Op < 0 || l.Op >= len(j.Ops) {
			return badFormat("job %d has no opcode %d", j.ID, l.Op)
		}
	}
	if u.Unreachable != nil {
		if err := checkUnreachable(*u.Unreachable); err != nil {
			return err
		}
	}

	step := ""
	set(&step, u.Step)
	return checkResume(step, u.Data)
}

func checkUnreachable(list []Unreachable) error {
	if len(list) > MaxUnreachable {
		return cluster.Errorf(cluster.CodeTooLarge, "more than %d unreachable nodes", MaxUnreachable)
	}
	for _, u := range list {
		for _, t := range []*time.Time{u.RPCUntil, u.SSHUntil, u.GrantsUntil} {
			if t != nil && !validTime(candmap.Stamp(*t)) {
				return badFormat("unreachable node %.40q: a time out of this era", u.Node)
			}
		}
	}
	return nil
}

// moveTo changes the status of the job and of its opcodes.
func (u *JobUpdate) moveTo(j *Job, d *draft) {
	j.OpStatus = slices.Clone(j.OpStatus)
	if u.Status != "" {
		j.Status = u.Status
		for i, s := range j.OpStatus {
			if !s.Ended() {
				j.OpStatus[i] = u.Status
			}
		}
	}

	if u.OpStatus != nil {
		j.OpStatus = u.OpStatus
	}
	if u.OpResult != nil {
		j.OpResult = u.OpResult
	}

	if j.Start.IsZero() && j.Status == JobRunning {
		j.Start = d.now
	}
	if j.Status.Ended() {
		j.End = d.now
	}
}

// appendLog appends to the logs of the opcodes, and drops the oldest lines of the job if
// there are too many.
func (u *JobUpdate) appendLog(j *Job, d *draft) {
	if len(u.Log) == 0 {
		return
	}

	j.Log = slices.Clone(j.Log)
	for _, l := range u.Log {
		j.LogSerial++
		kind := safetext.CutToValidUTF8(cmp.Or(l.Type, "message"), MaxStep)
		e := LogEntry{j.LogSerial, d.now, kind, safetext.CutToValidUTF8(l.Text, MaxLogText)}
		j.Log[l.Op] = append(slices.Clip(j.Log[l.Op]), e)
	}

	for entries, size := logSize(j); entries > MaxLogEntries || size > MaxLogBytes; entries-- {
		size -= dropOldest(j)
	}
}

func logSize(j *Job) (entries, size int) {
	for _, op := range j.Log {
		entries += len(op)
		for _, e := range op {
			size += len(e.Text)
		}
	}
	return entries, size
}

// dropOldest removes the oldest entry from the job's log, and returns the size of its text.
func dropOldest(j *Job) int {
	first := -1
	for i, op := range j.Log {
		if len(op) > 0 && (first < 0 || op[0].Serial < j.Log[first][0].Serial) {
			first = i
		}
	}
	size := len(j.Log[first][0].Text)
	j.Log[first] = j.Log[first][1:]
	return size
}

// forgetEnded keeps only the newest MaxEndedJobs jobs that have ended.
func (d *draft) forgetEnded() {
	for len(d.index.ended) > MaxEndedJobs {
		d.dropJob(d.index.ended[0])
	}
}

func (c *JobArchive) apply(d *draft) error {
	for _, id := range c.IDs {
		if j := d.Jobs[id]; j != nil && j.Status.Ended() {
			d.dropJob(id)
		}
	}
	return nil
}

// SortedJobs returns all jobs, sorted by ID.
func (s *State) SortedJobs() []*Job {
	return slices.SortedFunc(maps.Values(s.Jobs), func(a, b *Job) int { return cmp.Compare(a.ID, b.ID) })
}

func stampUnreachable(list []Unreachable) []Unreachable {
	out := make([]Unreachable, len(list))
	for i, u := range list {
		out[i] = Unreachable{
			Node:       safetext.CutToValidUTF8(u.Node, MaxSummary),
			Code:       safetext.CutToValidUTF8(u.Code, MaxStep),
			Answer:     safetext.CutToValidUTF8(u.Answer, MaxAnswer),
			EndUnknown: safetext.CutToValidUTF8(u.EndUnknown, MaxAnswer),
		}

		if u.RPCUntil != nil {
			out[i].RPCUntil = new(candmap.Stamp(*u.RPCUntil))
		}
		if u.SSHUntil != nil {
			out[i].SSHUntil = new(candmap.Stamp(*u.SSHUntil))
		}
		if u.GrantsUntil != nil {
			out[i].GrantsUntil = new(candmap.Stamp(*u.GrantsUntil))
		}
	}
	return out
}
