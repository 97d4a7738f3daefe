package engine

import (
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/internal/clocks"
	"rolekey/internal/safetext"
	"rolekey/internal/times"
	"rolekey/masterd/state"
)

// A commit contains the lines that its job has to report, and an entry of the log has at
// most state.MaxCommand bytes, with the map in it. Texts that come from nodes, scripts
// and names are cut, so that none of them can prevent a change. These limits count
// encoded bytes; some characters take six.
const (
	maxLog         = state.MaxLogBytes
	maxProgress    = 64 << 10
	maxUnreachable = 128 << 10
)

// Findings get the room that the other members leave of maxUpdate. Until the job ends, they share
// the entry with a command, and get less.
const (
	maxUpdate          = maxLog + maxProgress + maxUnreachable
	maxInterimFindings = 32 << 10
)

// BuildUpdate returns the update to commit, cut to the size that fits.
func (r *Run) BuildUpdate() state.JobUpdate {
	r.Update.Log = keepNewestLines(r.Update.Log)
	u := r.Update
	u.Progress = u.Progress[FindTail(u.Progress, len(u.Progress), maxProgress, MeasureJSON):]

	if u.Unreachable != nil {
		short := shortenUnreachable(*u.Unreachable)
		if r.State().FeatureLevel < state.LevelAnswers {
			for i := range short {
				short[i].Code, short[i].Answer = "", ""
			}
		}
		if r.State().FeatureLevel < clocks.Level { // progress and findings have the reason
			for i := range short {
				short[i].EndUnknown = ""
			}
		}
		u.Unreachable = &short
	}

	if room := maxUpdate - MeasureJSON(u); u.Status.Ended() {
		u.SetFindings(r.Job, r.listFinalFindings(), room)
	} else if len(r.reports) > 0 {
		u.SetFindings(r.Job, r.listInterimFindings(), min(room, maxInterimFindings))
	}
	return u
}

// keepNewestLines returns the lines that the state would keep. The first of them says how many
// are missing.
func keepNewestLines(log []state.LogLine) []state.LogLine {
	at := FindTail(log, state.MaxLogEntries, maxLog, func(l state.LogLine) int { return MeasureJSON(safetext.Shorten(l.Text, state.MaxLogText)) })
	if at == 0 {
		return log
	}
	kept := slices.Clone(log[at:])
	kept[0].Text = fmt.Sprintf("  - NOTICE: %d earlier lines are left out: there are too many.", at+1)
	return kept
}

// FindTail returns the index from which on the list has at most most entries, which take no
// more than room.
func FindTail[T any](list []T, most, room int, size func(T) int) int {
	for i, entry := range slices.Backward(list) {
		room -= size(entry)
		if room < 0 || len(list)-i > most {
			return i + 1
		}
	}
	return 0
}

// shortenUnreachable returns as many nodes as there is room for. A last entry gives the number of
// the others and the latest of their times.
func shortenUnreachable(list []state.Unreachable) []state.Unreachable {
	backwards := slices.Clone(list)
	slices.Reverse(backwards)
	at := len(list) - FindTail(backwards, len(list), maxUnreachable, MeasureJSON)
	if at == len(list) {
		return slices.Clone(list)
	}
	rest := list[at]
	for _, u := range list[at:] {
		rest.RPCUntil = times.PickLaterOptionalExpiry(rest.RPCUntil, u.RPCUntil)
		rest.SSHUntil = times.PickLaterOptionalExpiry(rest.SSHUntil, u.SSHUntil)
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

// MeasureJSON returns the size of a value in JSON, without the quotes of a string.
func MeasureJSON[T any](v T) int {
	b, err := json.Marshal(v)
	if err != nil {
		return 0 // the commit refuses what cannot be encoded
	}
	return len(b) - len(`""`)
}

// stripNode returns what the steps after a commit need to know of a node. A whole node may
// not fit into the job: it may have thousands of tags.
func stripNode(n state.Node) state.Node {
	n.Tags = nil
	n.HostKeys = nil
	n.PendingHostKeys = nil
	n.Certs = state.Certs{}
	n.Confirmed = nil
	return n
}
