package state

import (
	"encoding/json"
	"slices"
	"time"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/opcode"
)

// JobStatus is Ganeti's status of a job or of one of its opcodes.
type JobStatus string

// Values of JobStatus.
const (
	JobQueued    JobStatus = "queued"
	JobWaiting   JobStatus = "waiting"
	JobRunning   JobStatus = "running"
	JobCanceling JobStatus = "canceling"
	JobCanceled  JobStatus = "canceled"
	JobSuccess   JobStatus = "success"
	JobError     JobStatus = "error"
)

// jobMoves maps each job status to the statuses that may follow it. The final statuses have no
// successors. A job that has not ended may also keep its status.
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
	ID        int64             `json:"id"`
	Status    JobStatus         `json:"status"`
	Ops       []json.RawMessage `json:"ops"`
	Summary   []string          `json:"summary"` // one text for each opcode, such as NODE_SET_PARAMS(node2.lab.test)
	OpStatus  []JobStatus       `json:"op_status"`
	OpResult  []json.RawMessage `json:"op_result"` // JSON null until the opcode has a result
	Log       [][]LogEntry      `json:"log"`       // one list for each opcode
	LogSerial int64             `json:"log_serial"`
	Received  time.Time         `json:"received"`
	Start     time.Time         `json:"start,omitzero"`
	End       time.Time         `json:"end,omitzero"`
	Actor     string            `json:"actor"`

	// Person is the person whose session or certificate submitted the job. It is recorded from feature
	// level LevelVerbatim on.
	Person      string          `json:"person,omitempty"`
	RequestID   string          `json:"request_id"`
	Step        string          `json:"step"`
	Data        json.RawMessage `json:"data,omitempty"`
	Progress    []Progress      `json:"progress"`
	Unreachable []Unreachable   `json:"unreachable"`
	Error       string          `json:"error"`

	// Reason is the text that the caller gave for the job. It is recorded from feature level LevelHistory on.
	Reason string `json:"reason,omitempty"`

	// Remaining lists the access that the job revoked and that may still work. Read it with
	// ListRemaining, because the field is used only from feature level LevelVerbatim on.
	Remaining remaining.List `json:"remaining,omitempty"`

	// Findings lists the problems and notices that the job has reported so far. It is nil if the job
	// was submitted below feature level LevelFindings. FindingsFinal is set if the list was stored by
	// the update that ended the job. See ListFindings.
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

// Progress is a message about how far a job's change has propagated to the nodes.
type Progress struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

// Unreachable describes a node that has not confirmed a change. The node stops trusting the old map at
// RPCUntil, and the old SSH keys at SSHUntil; nil means never. If the node did respond, Answer holds
// the reason that the node gave. Code is set if the node refused the change.
type Unreachable struct {
	Node     string     `json:"node"`
	RPCUntil *time.Time `json:"rpc_until"`
	SSHUntil *time.Time `json:"ssh_until"`
	Code     string     `json:"code,omitempty"`
	Answer   string     `json:"answer,omitempty"` // empty if the node does not answer

	// GrantsUntil is the expiry of the service certificates that the node may still have.
	GrantsUntil *time.Time `json:"grants_until,omitempty"`

	// EndUnknown is set if a wrong clock makes RPCUntil and SSHUntil unknown, and explains why. It
	// needs feature level clocks.Level.
	EndUnknown string `json:"end_unknown,omitempty"`
}

// remote reports whether somebody asked for the job over the remote API.
func (j *Job) remote() bool {
	return slices.ContainsFunc(j.Ops, func(raw json.RawMessage) bool { return opcode.ParseOptions(raw).RAPI })
}
