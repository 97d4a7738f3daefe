package state

import (
	"encoding/json"

	"rolekey/cluster"
	"rolekey/internal/finding"
)

// The encoded findings of a job have at most maxFindings bytes. An update may always use minFindings.
const (
	minFindings = 2 << 10
	maxFindings = 128 << 10
)

// SetFindings adds all findings of a job to its update, in a form that the state accepts whatever
// they contain. It shortens them to about room bytes. A job that stores no findings gets none.
func (u *JobUpdate) SetFindings(j *Job, list finding.List, room int) {
	if j.Findings == nil {
		return
	}
	// Invalid UTF-8 changes when it is first encoded, so only the decoded list is canonical.
	var decoded finding.List
	encoded, err := json.Marshal(list.Shorten(min(max(room, minFindings), maxFindings)))
	if err == nil && json.Unmarshal(encoded, &decoded) == nil {
		u.Findings = append(finding.List{}, decoded...)
	}
}

// ListFindings returns all that a job has found or left open. stored is false, and the list nil, if
// the job has not ended, was submitted below LevelFindings, or was ended from outside: by a
// cancellation or a recovery.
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
	if err := d.mayEmit(u); err != nil {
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
