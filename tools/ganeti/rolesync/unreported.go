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
	"rolekey/tools/ganeti/host"
)

// Unreported is the path of a directory in which every sync records the jobs that it submits. Ganeti's
// hook for a node looks there to find the jobs about that node and report their warnings. Each job has
// its own file, called a note, because hooks may run concurrently without the lock. If the path is
// empty, nothing is stored.
type Unreported string

const (
	notePrefix = host.JobNotePrefix
	// maxNoteAge is the age at which a job's file in the Unreported directory is deleted. Normally
	// Ganeti's hook for the job's node deletes it, but for some changes Ganeti runs no such hook.
	maxNoteAge = 15 * time.Minute
)

// jobKind says what a job does to its node.
type jobKind string

const (
	promotionJob jobKind = "promotion"
	demotionJob  jobKind = "demotion"
	removalJob   jobKind = "removal" // revokes the grants of a node that Ganeti has removed
)

// syncJob identifies a job that a sync has submitted. For another sync's job, Kind and Node come from
// the job's file in the Unreported directory. If that file is missing, only ID is set.
type syncJob struct {
	ID   int64        `json:"id"`
	Kind jobKind      `json:"kind"`
	Node cluster.Name `json:"node"`
}

// describeRevocation returns a phrase that refers to the job in messages, such as "the demotion of
// node3".
func (j syncJob) describeRevocation() string {
	if j.Kind == demotionJob {
		return "the demotion of " + string(j.Node)
	}
	return "a change of roles or grants"
}

func (u Unreported) locateNote(job syncJob) string {
	return filepath.Join(string(u), fmt.Sprintf("%s%d-%s", notePrefix, job.ID, url.PathEscape(string(job.Node))))
}

// noteJob records job in a file in the directory u. It ignores write errors, because they must not stop
// a demotion.
func (u Unreported) noteJob(job syncJob) {
	if u != "" {
		text, _ := json.Marshal(job) // cannot fail: job has only plain fields
		_ = atomicfile.Write(u.locateNote(job), text, atomicfile.Derived(0o600))
	}
}

func (u Unreported) removeNote(job syncJob) {
	if u != "" {
		_ = os.Remove(u.locateNote(job)) // if this fails, listJobs deletes the file after maxNoteAge
	}
}

// listJobs returns the jobs that are recorded in the directory u. It deletes and skips job files that
// are older than maxNoteAge.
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
