package engine

import (
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// Size limits for the parts of a job update. The update is committed in a raft entry, which also holds
// the map and is limited to state.MaxCommand bytes. Text that comes from nodes, scripts and names is
// truncated, so that it cannot prevent a change by making the entry too large. The limits apply to the
// JSON encoding, in which some characters take six bytes.
const (
	maxLog         = state.MaxLogBytes
	maxProgress    = 64 << 10
	maxUnreachable = 128 << 10
)

// maxUpdate is the size limit of a job update. Findings may use whatever space the update's other
// fields leave free. While the job is running, the update shares its raft entry with a command, so
// findings are also limited to maxInterimFindings.
const (
	maxUpdate          = maxLog + maxProgress + maxUnreachable
	maxInterimFindings = 32 << 10
)

// BuildUpdate returns the pending job update with the job's findings, truncated to fit into a raft
// entry.
func (r *Run) BuildUpdate() state.JobUpdate {
	r.Update.Log = keepNewestLines(r.Update.Log)
	u := r.Update
	u.Progress = u.Progress[FindTail(u.Progress, len(u.Progress), maxProgress, MeasureJSON):]

	if u.Unreachable != nil {
		u.Unreachable = new(shortenUnreachable(*u.Unreachable))
	}

	room := maxUpdate - MeasureJSON(u)
	if u.Coverage != nil {
		room += u.Coverage.Open.MeasureJSON() // verify's open findings have a limit of their own
	}
	if u.Status.Ended() {
		u.SetFindings(r.Job, r.listFinalFindings(), room)
	} else if len(r.reports) > 0 {
		u.SetFindings(r.Job, r.listInterimFindings(), min(room, maxInterimFindings))
	}
	return u
}

// keepNewestLines truncates log to the newest lines that fit the state's limits. If it drops any, it
// replaces the first remaining line with a notice of how many are missing.
func keepNewestLines(log []state.LogLine) []state.LogLine {
	at := FindTail(log, state.MaxLogEntries, maxLog, func(l state.LogLine) int { return MeasureJSON(safetext.Shorten(l.Text, state.MaxLogText)) })
	if at == 0 {
		return log
	}
	kept := slices.Clone(log[at:])
	kept[0].Text = fmt.Sprintf("  - NOTICE: %d earlier lines are left out: there are too many.", at+1)
	return kept
}

// FindTail returns the start index of the longest suffix of the list that fits two limits. The
// parameter most is the maximum number of entries, and room is their maximum total size. The given
// function returns the size of one entry.
func FindTail[T any](list []T, most, room int, size func(T) int) int {
	for i, entry := range slices.Backward(list) {
		room -= size(entry)
		if room < 0 || len(list)-i > most {
			return i + 1
		}
	}
	return 0
}

// shortenUnreachable truncates list to maxUnreachable bytes. The nodes that do not fit are summarized
// in one final entry, with their number and their latest expiry times.
func shortenUnreachable(list []state.Unreachable) []state.Unreachable {
	backwards := slices.Clone(list)
	slices.Reverse(backwards)
	at := len(list) - FindTail(backwards, len(list), maxUnreachable, MeasureJSON)
	if at == len(list) {
		return slices.Clone(list)
	}

	rest := list[at]
	for _, u := range list[at:] {
		rest.RPCUntil = cluster.PickLaterOptionalExpiry(rest.RPCUntil, u.RPCUntil)
		rest.SSHUntil = cluster.PickLaterOptionalExpiry(rest.SSHUntil, u.SSHUntil)
		if u.GrantsUntil != nil && (rest.GrantsUntil == nil || u.GrantsUntil.After(*rest.GrantsUntil)) {
			rest.GrantsUntil = u.GrantsUntil
		}
	}

	rest.Code = ""
	rest.Answer = ""
	rest.EndUnknown = ""
	rest.Node = fmt.Sprintf("%d more nodes", len(list)-at)
	return append(slices.Clone(list[:at]), rest)
}

// MeasureJSON returns the size in bytes of the JSON encoding of v, minus two for the enclosing quotes
// or brackets.
func MeasureJSON[T any](v T) int {
	b, err := json.Marshal(v)
	if err != nil {
		return 0 // the commit will report the encoding error
	}
	return len(b) - len(`""`)
}

// stripNode returns n without the large fields, which the steps after a commit do not need. The full
// record might not fit into the job, since a node can have thousands of tags.
func stripNode(n state.Node) state.Node {
	n.Tags = nil
	n.HostKeys = nil
	n.PendingHostKeys = nil
	n.Certs = state.Certs{}
	n.Confirmed = nil
	return n
}
