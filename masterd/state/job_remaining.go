package state

import (
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// MaxRemaining is the largest encoded size of a job's list of remaining access, in bytes.
const MaxRemaining = 128 << 10

// levelNotices is the lowest feature level at which a job can store the fields IsNotice and Logins
// of a remaining.Entry.
const levelNotices = 14

// stepRemaining is a value of Job.Step for a job that has ended. It means that Job.Data lists the
// revoked access that may still work. This form is used below feature level LevelVerbatim, where
// Job.Remaining cannot be stored. Job.Data is safe to use there, because every release stores that
// field without interpreting it.
const stepRemaining = "remaining"

// summaryRoom is the number of bytes that a shortened list of remaining access reserves for the final
// entry, which summarizes the omitted entries.
const summaryRoom = 2 << 10

// SetRemaining adds the list of remaining access to the update that ends a job, in the form
// and the size that the cluster can store at its feature level.
func (u *JobUpdate) SetRemaining(list remaining.List, level int) error {
	if len(list) == 0 {
		return nil
	}

	list = slices.Clone(list)
	if level < levelNotices {
		for i := range list {
			list[i].IsNotice = false
			list[i].Logins = nil
		}
	}
	if level < clocks.Level {
		for i, e := range list {
			list[i].Detail, list[i].EndUnknown = e.AppendUncertainty(e.Detail), ""
		}
	}

	if level >= LevelVerbatim {
		u.Remaining = shortenRemaining(list, MaxRemaining)
		return nil
	}

	data, err := marshal(shortenRemaining(list, MaxData))
	u.Step = new(stepRemaining)
	u.Data = data
	return err
}

// ListRemaining returns the revoked access that might still have worked when the job ended. It covers
// only this job's revocations. The result is never nil.
func (j *Job) ListRemaining() remaining.List {
	list := append(remaining.List{}, j.Remaining...)
	if j.Step == stepRemaining && json.Unmarshal(j.Data, &list) != nil {
		return remaining.List{summarizeRemaining(remaining.Entry{Severity: remaining.Open}, "the list of this job cannot be read")}
	}
	return list
}

func (u *JobUpdate) hasUnknownEnd() bool {
	return slices.ContainsFunc(u.Remaining, func(e remaining.Entry) bool { return e.EndUnknown != "" }) ||
		(u.Unreachable != nil && slices.ContainsFunc(*u.Unreachable, func(n Unreachable) bool { return n.EndUnknown != "" }))
}

func (u *JobUpdate) level() int {
	if slices.ContainsFunc(u.Remaining, func(e remaining.Entry) bool { return e.IsNotice || e.Logins != nil }) {
		return levelNotices
	}
	if u.Coverage != nil {
		return u.Coverage.FindLevel()
	}
	if u.hasUnknownEnd() {
		return clocks.Level
	}
	if u.Findings != nil {
		return LevelFindings
	}
	if len(u.Remaining) > 0 {
		return LevelVerbatim
	}
	return 1
}

// storeRemaining copies the update's list of remaining access, if it has one, to j.
func (u *JobUpdate) storeRemaining(j *Job, d *draft) error {
	if len(u.Remaining) == 0 {
		return nil
	}
	if err := d.checkCommandLevel(u); err != nil {
		return err
	}
	if measureJSON(u.Remaining) > MaxRemaining {
		return cluster.Errorf(cluster.CodeTooLarge, "job %d: remaining access over %d bytes", j.ID, MaxRemaining)
	}
	j.Remaining = u.Remaining
	return nil
}

// shortenRemaining cuts list so that its encoding has at most limit bytes. Every node gets one entry
// before any node gets a second, so that one node's report cannot displace the others. A final entry
// gives the number of omitted entries, and has the highest of their severities.
func shortenRemaining(list remaining.List, limit int) remaining.List {
	if measureJSON(list) <= limit {
		return list
	}

	room := limit - summaryRoom
	fits := make([]bool, len(list))
	for _, i := range orderRoundRobin(list) {
		if size := measureJSON(list[i]) + len(","); size <= room {
			room -= size
			fits[i] = true
		}
	}

	var kept, omitted remaining.List
	for i, e := range list {
		if fits[i] {
			kept = append(kept, e)
		} else {
			omitted = append(omitted, e)
		}
	}

	worst := slices.MaxFunc(omitted, func(a, b remaining.Entry) int { return rankSeverity(a) - rankSeverity(b) })
	return append(kept, summarizeRemaining(worst, fmt.Sprintf("the job has no room for %d more entries, about this or other nodes", len(omitted))))
}

// orderRoundRobin returns the indexes of list in round-robin order: the first entry of each node, then the
// second entry of each node, and so on.
func orderRoundRobin(list remaining.List) []int {
	order := make([]int, len(list))
	permit := make([]int, len(list))
	seen := map[string]int{}
	for i, e := range list {
		order[i] = i
		permit[i] = seen[string(e.Node)]
		seen[string(e.Node)]++
	}
	slices.SortStableFunc(order, func(a, b int) int { return permit[a] - permit[b] })
	return order
}

func rankSeverity(e remaining.Entry) int {
	if e.IsNotice {
		return -1
	}
	return slices.Index([]remaining.Severity{remaining.Listed, remaining.Waiting, remaining.Open}, e.Severity)
}

// summarizeRemaining returns a placeholder for entries that are missing from a list of remaining
// access. worst is the most severe of the missing entries.
func summarizeRemaining(worst remaining.Entry, detail string) remaining.Entry {
	return remaining.Entry{
		ID:         "more",
		Holder:     worst.Holder,
		Credential: worst.Credential,
		Node:       worst.Node,
		Reason:     remaining.Unknown,
		Severity:   worst.Severity,
		IsNotice:   worst.IsNotice,
		Detail:     detail,
		Remedy:     "see the whole list with gnt-cluster verify",
	}
}

// measureJSON returns the size of v's JSON encoding. It ignores errors, because a value that cannot be
// encoded is refused when it is committed.
func measureJSON[T any](v T) int {
	b, _ := json.Marshal(v)
	return len(b)
}
