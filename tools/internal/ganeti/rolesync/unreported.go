package rolesync

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// Unreported is a folder in which every pass notes the jobs that it submits, so that the hook of a
// job's node finds the job's warnings. Each note is a file of its own, because hooks may run without
// the lock. The empty path stores nothing.
type Unreported string

const (
	notePrefix = "ganeti-job-"
	// maxNoteAge expires the notes of changes for which Ganeti runs no node hook.
	maxNoteAge = 15 * time.Minute
)

// jobKind says what a job does to its node.
type jobKind string

const (
	promotionJob jobKind = "promotion"
	demotionJob  jobKind = "demotion"
	removalJob   jobKind = "removal" // takes the grants of a node that Ganeti has removed
)

// syncJob is a job of sync. Only the ID is known of another pass's job that has no note.
type syncJob struct {
	ID   int64        `json:"id"`
	Kind jobKind      `json:"kind"`
	Node cluster.Name `json:"node"`
}

// describeRevocation returns what messages call the job.
func (j syncJob) describeRevocation() string {
	if j.Kind == demotionJob {
		return "the demotion of " + string(j.Node)
	}
	return "a change of roles or grants"
}

func (u Unreported) locateNote(job syncJob) string {
	return filepath.Join(string(u), fmt.Sprintf("%s%d-%s", notePrefix, job.ID, url.PathEscape(string(job.Node))))
}

// noteJob ignores a failure to write, which must not stop a demotion.
func (u Unreported) noteJob(job syncJob) {
	if u != "" {
		text, _ := json.Marshal(job) // it has only plain types
		_ = atomicfile.Write(u.locateNote(job), text, atomicfile.Derived(0o600))
	}
}

func (u Unreported) removeNote(job syncJob) {
	if u != "" {
		_ = os.Remove(u.locateNote(job)) // otherwise it expires
	}
}

// listJobs returns the noted jobs, and deletes the notes that have expired.
func (u Unreported) listJobs() (jobs []syncJob) {
	files, _ := os.ReadDir(string(u))
	for _, file := range files {
		if !strings.HasPrefix(file.Name(), notePrefix) {
			continue
		}

		path := filepath.Join(string(u), file.Name())
		if info, err := file.Info(); err == nil && time.Since(info.ModTime()) > maxNoteAge {
			_ = os.Remove(path)
			continue
		}

		var job syncJob
		if text, err := atomicfile.ReadSmall(path); err == nil && json.Unmarshal(text, &job) == nil {
			jobs = append(jobs, job)
		}
	}
	return jobs
}
