package rapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/gorilla/mux"

	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// A request that waits for a job to change returns after maxWait at the latest, as in Ganeti. While it
// waits, it checks at intervals of quorumCheckInterval that the cluster still has a quorum. That needs polling,
// because losing the quorum does not change the state.
const (
	maxWait             = 10 * time.Second
	quorumCheckInterval = time.Second
)

func jobID(r *http.Request) int64 {
	id, err := strconv.ParseInt(mux.Vars(r)["job"], 10, 64)
	if err != nil {
		return 0 // never happens: the route allows at most 18 digits
	}
	return id
}

func (a *api) listJobs(r *http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	if !hasFlag(r, flagBulk) {
		list := []link[int64]{}
		for _, j := range s.SortedJobs() {
			list = append(list, link[int64]{j.ID, "/2/jobs/" + strconv.FormatInt(j.ID, 10)})
		}
		return list, nil
	}
	return listJobHeads(r, s), nil
}

// unknownJob is the response for a job that does not exist. As in Ganeti, all fields but the ID are
// null.
type unknownJob struct {
	ID       int64     `json:"id"`
	Ops      *struct{} `json:"ops"`
	Status   *struct{} `json:"status"`
	Summary  *struct{} `json:"summary"`
	OpStatus *struct{} `json:"opstatus"`
	Received *struct{} `json:"received_ts"`
	Start    *struct{} `json:"start_ts"`
	End      *struct{} `json:"end_ts"`
	OpLog    *struct{} `json:"oplog"`
	OpResult *struct{} `json:"opresult"`
}

func (a *api) getJob(r *http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	if j := s.Jobs[jobID(r)]; j != nil {
		return jobObject(showJob(r, s, j)), nil
	}
	return unknownJob{ID: jobID(r)}, nil
}

func jobHead(j *state.Job) wire.JobHead {
	status := make([]string, len(j.OpStatus))
	for i, s := range j.OpStatus {
		status[i] = string(s)
	}

	out := wire.JobHead{
		ID:         j.ID,
		Ops:        j.Ops,
		Status:     string(j.Status),
		Summary:    j.Summary,
		OpStatus:   status,
		ReceivedTS: wire.TimeOf(j.Received),
		StartTS:    wire.TimeOf(j.Start),
		EndTS:      wire.TimeOf(j.End),
		Actor:      j.Actor,
		RequestID:  j.RequestID,
	}

	if j.Person != "" {
		out.Person = &j.Person
	}
	if j.Reason != "" {
		out.Reason = &j.Reason
	}
	if j.Error != "" {
		out.Error = &j.Error
	}
	return out
}

func jobObject(j *state.Job) wire.Job {
	out := wire.Job{
		JobHead:     jobHead(j),
		OpLog:       [][]wire.LogEntry{},
		OpResult:    j.OpResult,
		Progress:    []wire.Progress{},
		Unreachable: []wire.Unreachable{},
		Remaining:   j.ListRemaining(),
	}
	out.Findings, _ = j.ListFindings()

	for _, op := range j.Log {
		out.OpLog = append(out.OpLog, logEntries(op, -1))
	}
	for _, p := range j.Progress {
		out.Progress = append(out.Progress, wire.Progress(p))
	}
	for _, u := range j.Unreachable {
		out.Unreachable = append(out.Unreachable, wire.Unreachable(u))
	}
	return out
}

func logEntries(op []state.LogEntry, after int64) []wire.LogEntry {
	out := []wire.LogEntry{}
	for _, e := range op {
		if e.Serial > after {
			out = append(out, wire.LogEntry{Serial: e.Serial, Time: *wire.TimeOf(e.Time), Type: e.Type, Text: e.Text})
		}
	}
	return out
}

func (a *api) awaitJobChange(r *http.Request) (any, error) {
	var req wire.WaitRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}

	limit := time.NewTimer(maxWait)
	look := time.NewTicker(quorumCheckInterval)
	defer limit.Stop()
	defer look.Stop()

	var seen *state.Job // the job as of the last check, which found no news for the caller
	for {
		changed := a.b.Watch() // call Watch before State, so that no change in between is missed
		s, err := a.b.State()
		if err != nil {
			return nil, err
		}
		j := s.Jobs[jobID(r)]
		if j == nil {
			return nil, errNotFound
		}

		// Skip the comparison if this job is unchanged, as when the wake-up was for another job.
		if j != seen {
			news, err := findJobChanges(showJob(r, s, j), req)
			if news != nil || err != nil {
				return news, err
			}
			seen = j
		}

		select {
		case <-changed:
		case <-look.C:
			if err := a.checkJobCanRun(r, j.ID); err != nil {
				return nil, err
			}
		case <-limit.C:
			return nil, nil
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
}

// findJobChanges returns the requested fields of j and its new log entries. It returns nil if req shows
// that the caller already has all this information. A finished job always yields a result, so that
// nobody keeps waiting for that job.
func findJobChanges(j *state.Job, req wire.WaitRequest) (any, error) {
	info, err := jobFields(j, req.Fields)
	if err != nil {
		return nil, err
	}

	after := int64(-1)
	if req.PreviousLogSerial != nil {
		after = *req.PreviousLogSerial
	}
	lines := []wire.LogEntry{}
	for _, op := range j.Log {
		lines = append(lines, logEntries(op, after)...)
	}

	if !j.Status.Ended() && len(lines) == 0 && sameInfo(info, req.PreviousJobInfo) {
		return nil, nil
	}
	return wire.WaitReply{JobInfo: info, LogEntries: lines}, nil
}

// jobFields returns the JSON values of the named fields of j, in the order in which they are named.
func jobFields(j *state.Job, fields []string) ([]json.RawMessage, error) {
	all, err := json.Marshal(jobObject(j))
	if err != nil {
		return nil, fmt.Errorf("encode job %d: %w", j.ID, err)
	}
	var byName map[string]json.RawMessage
	if err := json.Unmarshal(all, &byName); err != nil {
		return nil, fmt.Errorf("encode job %d: %w", j.ID, err)
	}

	out := make([]json.RawMessage, len(fields))
	for i, name := range fields {
		value, ok := byName[name]
		if !ok {
			return nil, badRequest(fmt.Sprintf("Unknown job field '%.64s'", name))
		}
		out[i] = value
	}
	return out, nil
}

// sameInfo reports whether the current values of a job's fields (info) equal the values that the
// caller saw last (known). Whitespace in the caller's JSON is ignored.
func sameInfo(info, known []json.RawMessage) bool {
	if known == nil || len(info) != len(known) {
		return false
	}
	for i := range info {
		var have bytes.Buffer
		if json.Compact(&have, known[i]) != nil || !bytes.Equal(have.Bytes(), info[i]) {
			return false
		}
	}
	return true
}
