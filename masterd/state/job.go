package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
)

// JobStatus is Ganeti's status of a job or of one of its opcodes.
type JobStatus string

// The statuses.
const (
	JobQueued    JobStatus = "queued"
	JobWaiting   JobStatus = "waiting"
	JobRunning   JobStatus = "running"
	JobCanceling JobStatus = "canceling"
	JobCanceled  JobStatus = "canceled"
	JobSuccess   JobStatus = "success"
	JobError     JobStatus = "error"
)

// jobMoves lists the possible next statuses. A job that has ended has none. Any other job
// may also keep its status.
var jobMoves = map[JobStatus][]JobStatus{
	JobQueued:    {JobWaiting, JobRunning, JobCanceling, JobCanceled, JobSuccess, JobError},
	JobWaiting:   {JobQueued, JobRunning, JobCanceling, JobCanceled, JobSuccess, JobError},
	JobRunning:   {JobWaiting, JobCanceling, JobCanceled, JobSuccess, JobError},
	JobCanceling: {JobCanceled, JobSuccess, JobError},
	JobCanceled:  {},
	JobSuccess:   {},
	JobError:     {},
}

// Ended reports whether a job with this status has ended.
func (s JobStatus) Ended() bool { return s == JobCanceled || s == JobSuccess || s == JobError }

// JobStatuses returns all statuses in the order of a job's life.
func JobStatuses() []JobStatus {
	return []JobStatus{JobQueued, JobWaiting, JobRunning, JobCanceling, JobCanceled, JobSuccess, JobError}
}

// Valid reports whether s is one of the statuses.
func (s JobStatus) Valid() bool {
	_, ok := jobMoves[s]
	return ok
}

func (s JobStatus) mayBecome(t JobStatus) bool {
	return (s == t && !s.Ended()) || slices.Contains(jobMoves[s], t)
}

// Job is a change in progress, with the data that the next master needs to continue it.
// Zero times mean "not yet".
type Job struct {
	ID          int64             `json:"id"`
	Status      JobStatus         `json:"status"`
	Ops         []json.RawMessage `json:"ops"`
	Summary     []string          `json:"summary"` // such as NODE_SET_PARAMS(node2.lab.test)
	OpStatus    []JobStatus       `json:"op_status"`
	OpResult    []json.RawMessage `json:"op_result"` // null until the opcode has one
	Log         [][]LogEntry      `json:"log"`       // one list for each opcode
	LogSerial   int64             `json:"log_serial"`
	Received    time.Time         `json:"received"`
	Start       time.Time         `json:"start,omitzero"`
	End         time.Time         `json:"end,omitzero"`
	Actor       string            `json:"actor"`
	Person      string            `json:"person,omitempty"` // whose session or certificate submitted it; from LevelVerbatim on
	RequestID   string            `json:"request_id"`
	Step        string            `json:"step"`
	Data        json.RawMessage   `json:"data,omitempty"`
	Progress    []Progress        `json:"progress"`
	Unreachable []Unreachable     `json:"unreachable"`
	Error       string            `json:"error"`
	Remaining   remaining.List    `json:"remaining,omitempty"` // from LevelVerbatim on; read it with ListRemaining

	// Findings has what the job has found so far. It is nil if the job was submitted below
	// LevelFindings. FindingsFinal says that they were stored with the job's end. See ListFindings.
	Findings      finding.List `json:"findings,omitzero"`
	FindingsFinal bool         `json:"findings_final,omitempty"`
}

// LogEntry is a line in an opcode's log. Serial numbers are unique in the job.
type LogEntry struct {
	Serial int64     `json:"serial"`
	Time   time.Time `json:"time"`
	Type   string    `json:"type"`
	Text   string    `json:"text"`
}

// Progress describes how far a job's change has spread.
type Progress struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// Unreachable is a node that has not confirmed a change, with the times at which it stops
// trusting the old map and the old SSH keys. Without a time there is no limit. If the
// node answers, Answer contains its reason, and Code is set if it refuses.
type Unreachable struct {
	Node     string     `json:"node"`
	RPCUntil *time.Time `json:"rpc_until"`
	SSHUntil *time.Time `json:"ssh_until"`
	Code     string     `json:"code,omitempty"`
	Answer   string     `json:"answer,omitempty"` // "": the node does not answer

	// GrantsUntil is when the certificates for services end that the node may still have.
	GrantsUntil *time.Time `json:"grants_until,omitempty"`
	// EndUnknown says why RPCUntil and SSHUntil are not known, if a clock is wrong. It needs clocks.Level.
	EndUnknown string `json:"end_unknown,omitempty"`
}

// remote reports whether somebody asked for the job over the remote API.
func (j *Job) remote() bool {
	return slices.ContainsFunc(j.Ops, func(raw json.RawMessage) bool { return opcode.ParseOptions(raw).RAPI })
}
