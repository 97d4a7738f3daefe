package rolesync

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/finding"
)

// Unreported is the path of a file that exists from the time a pass copies new roles until a node
// hook reports on them. It lists the jobs as they are submitted, because a hook does not wait for the
// end of another pass. A failure to write it must not stop a demotion. The empty path stores nothing.
type Unreported string

// maxUnreportedAge expires the changes of commands that have no node hook.
const maxUnreportedAge = 15 * time.Minute

// notedJob is a line of that file.
type notedJob struct {
	ID         int64  `json:"id"`
	Revocation string `json:"revocation"` // what messages call it; empty for a promotion
}

func (u Unreported) isPending() bool {
	info, err := os.Stat(string(u))
	return err == nil && time.Since(info.ModTime()) < maxUnreportedAge
}

func (u Unreported) noteChange() {
	if u.isPending() {
		_ = os.Chtimes(string(u), time.Time{}, time.Now())
	} else if u != "" {
		_ = atomicfile.Write(string(u), nil, atomicfile.Derived(0o600))
	}
}

func (u Unreported) noteJob(job notedJob) {
	if !u.isPending() {
		return
	}

	if f, err := os.OpenFile(string(u), os.O_WRONLY|os.O_APPEND, 0); err == nil {
		_ = json.NewEncoder(f).Encode(job)
		_ = f.Close()
	}
}

// takeJobs removes the file, and returns its jobs.
func (u Unreported) takeJobs() (jobs []notedJob) {
	if !u.isPending() {
		return nil
	}

	text, _ := atomicfile.ReadSmall(string(u))
	_ = os.Remove(string(u)) // otherwise it expires
	for line := range bytes.Lines(text) {
		var job notedJob
		if json.Unmarshal(line, &job) == nil {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// omitClosed omits the remaining access that is known to have ended since a job did.
func (r *run) omitClosed(ctx context.Context, end JobEnd) JobEnd {
	if len(end.Late) == 0 && !slices.ContainsFunc(end.Findings, r.needsRoot) {
		return end
	}
	list, err := r.cluster.ListRemaining(ctx)
	if err != nil {
		return end
	}

	present := list.ListFindings()
	end.Late = slices.DeleteFunc(end.Late, func(node cluster.Name) bool {
		return r.view.FindMember(node).Reachable && !slices.Contains(present.ListNames(finding.KindNode), string(node))
	})
	end.Findings = slices.DeleteFunc(end.Findings, func(f finding.Finding) bool {
		return strings.HasPrefix(string(f.Code), "remaining-") && len(present.SelectCode(f.Code, "remaining-unknown")) == 0
	})
	return end
}
