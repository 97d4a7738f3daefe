package state

import (
	"encoding/json"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
)

// Bounds on the space for a job's encoded findings, in bytes. An update may always use minFindings, and
// never more than maxFindings.
const (
	minFindings = 2 << 10
	maxFindings = 128 << 10
)

// SetFindings stores the complete list of job j's findings in the update. It converts the findings to a
// form that the state always accepts, and shortens them if necessary. The argument room is the
// approximate size limit in bytes. SetFindings does nothing if j was submitted at a feature level that
// stores no findings.
func (u *JobUpdate) SetFindings(j *Job, list finding.List, room int) {
	if j.Findings == nil {
		return
	}
	// Encode and decode the list once. The first encoding replaces invalid UTF-8, so only the decoded
	// list has the canonical encoding that commands require.
	var decoded finding.List
	encoded, err := json.Marshal(list.Shorten(min(max(room, minFindings), maxFindings)))
	if err == nil && json.Unmarshal(encoded, &decoded) == nil {
		u.Findings = append(finding.List{}, decoded...)
	}
}

// ListFindings returns a copy of the job's final findings: the problems that it found or left
// unresolved. It returns nil and false if the job has not ended, was submitted below feature level
// LevelFindings, or was ended by a cancellation or a recovery.
func (j *Job) ListFindings() (list finding.List, stored bool) {
	if !j.FindingsFinal {
		return nil, false
	}
	return append(finding.List{}, j.Findings...), true
}

// storeFindings copies the findings of the update, if it has a list, to the job.
func (u *JobUpdate) storeFindings(j *Job, d *draft) error {
	if u.Findings == nil {
		return nil
	}

	if err := d.checkCommandLevel(u); err != nil {
		return err
	}
	if measureJSON(u.Findings) > maxFindings {
		return cluster.Errorf(cluster.CodeTooLarge, "job %d: findings over %d bytes", j.ID, maxFindings)
	}

	if j.Findings != nil {
		j.Findings = u.Findings
		j.FindingsFinal = u.Status.Ended()
	}
	return nil
}
