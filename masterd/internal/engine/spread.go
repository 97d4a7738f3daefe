package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/safetext"
	"rolekey/internal/times"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
)

// Spread tells which nodes a change had reached when the master stopped waiting for them. Nodes that
// are marked offline are not counted. All is 0 if the change yielded no new map.
//
// Each counted node has either confirmed that it enforces the map, or is listed in Unreachable, unless
// it was removed meanwhile. So Unreachable also has nodes that answer, but refuse the map or enforce
// only part of it; their Answer says why. The job stores that list, so that its client can tell where
// revoked access may still work, and until when.
type Spread struct {
	Done, All   int                 // nodes that confirmed the change, and nodes that are counted
	Unreachable []state.Unreachable // nodes that did not confirm it
	Unsaved     []string            // warnings about nodes that confirmed it and cannot store it
	Problems    []string            // of nodes that confirmed it, as "node: text"
	Notes       []string            // warnings about maps that a recovery has overruled

	NotAskingNodes []cluster.Name // nodes whose sshd does not follow ssh_authorize=command

	// PeopleUntil says when the SSH keys of people expire on an unreachable node, by its name.
	PeopleUntil map[string]time.Time
	// Allowance is the margin for differences between clocks. The times of Unreachable include it,
	// and those of PeopleUntil do not.
	Allowance time.Duration
	// Faults are those that nodes have sent with their confirmation.
	Faults map[cluster.Name]fault.List
	// HasConfirmed reports, without I/O, whether a node follows the newest map by now. It may be nil.
	HasConfirmed func(cluster.NodeID) bool
	// Slow names those of Unreachable that answer health calls. Steps treat them as silent.
	Slow []string
	// IsWorthWaiting reports, without I/O, whether a node needs nothing but time to confirm the map.
	// AwaitNode gives it that time, counted from since. Both may be nil.
	IsWorthWaiting func(cluster.NodeID) bool
	AwaitNode      func(ctx context.Context, node cluster.NodeID, since time.Time)
}

// ConfirmMap delivers the newest map to the nodes that have not confirmed it, and reports those that
// still do not follow it.
func (r *Run) ConfirmMap(ctx context.Context) error {
	spread, err := r.Master.Confirm(ctx)
	spread = spread.omitNode(r.Rejoining)
	switch {
	case err != nil:
		return err
	case spread.Done < spread.All:
		r.ReportSpread(spread)
	default:
		r.recordUnreachable(spread)
	}
	return nil
}

// omitNode removes a node from those that the change has not reached.
func (s Spread) omitNode(node string) Spread {
	others := slices.DeleteFunc(slices.Clone(s.Unreachable), func(u state.Unreachable) bool { return u.Node == node })
	s.All -= len(s.Unreachable) - len(others)
	s.Unreachable = others
	return s
}

// ReportSpread adds a line about the spread of a change to the job's progress, and replaces the job's
// list of unreachable nodes.
func (r *Run) ReportSpread(s Spread) {
	if r.AdjustSpread != nil {
		s = r.AdjustSpread(s)
	}
	text := textform.FormatSpread(s.Done, s.All) + describeOffline(r.State())
	for _, u := range s.Unreachable {
		if slices.Contains(s.Slow, u.Node) {
			u.Answer = health.SlowText
		}
		text += textform.FormatLateNode(u.Node, u.Code, u.Answer, describeBounds(u))
	}
	r.Update.Progress = append(r.Update.Progress, safetext.Shorten(text, state.MaxLogText))
	r.recordUnreachable(s)
}

// describeBounds says until when an unreachable node may trust an older map.
func describeBounds(u state.Unreachable) string {
	if u.EndUnknown != "" {
		return "the end of its trust is not known, because " + u.EndUnknown
	}
	return fmt.Sprintf("RPC lease expires %s, sshd expiry %s", FormatExpiry(u.RPCUntil), FormatExpiry(u.SSHUntil))
}

// describeUnconfirmed returns the finding for a node that does not follow the newest map.
func (r *Run) describeUnconfirmed(u state.Unreachable, isSlow, areMostSilent bool) finding.Finding {
	detail := cmp.Or(u.Answer, "it does not answer")
	if !times.HaveExpiredTogether(u.RPCUntil, u.SSHUntil, r.Now()) { // otherwise it trusts no older map
		detail += "; " + describeBounds(u)
	}
	if u.GrantsUntil != nil {
		detail += "; its certificates for services expire at " + FormatExpiry(u.GrantsUntil)
	}
	f := finding.Finding{
		Code:     "node-unconfirmed",
		Severity: finding.Warning,
		Subjects: finding.AboutNode(u.Node, detail),
		Text:     "the change is not yet in force",
	}
	if n := cmp.Or(r.State().Find(u.Node), &state.Node{Name: cluster.Name(u.Node)}); isSlow {
		f.Remedies = health.Slow.ListRemedies(n)
	} else if u.Answer == "" {
		f.Remedies = []finding.Remedy{
			health.AdviseIfGone(n, areMostSilent),
		}
	}
	return limitTexts(f)
}

// describeOffline names the nodes that a Spread does not count.
func describeOffline(s *state.State) string {
	var names []string
	for _, n := range s.Nodes {
		if n.Flags.Offline {
			names = append(names, string(n.Name))
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return " that are online; offline and not counted: " + strings.Join(LimitNames(names, maxOfflineNamed), ", ")
}

// maxOfflineNamed is the number of offline nodes that a line of progress names.
const maxOfflineNamed = 5

// recordUnreachable records which nodes do not follow the newest map yet.
func (r *Run) recordUnreachable(s Spread) {
	// Not nil even when empty: null would not be the canonical encoding.
	list := append([]state.Unreachable{}, s.Unreachable...)
	for i := range list { // the state would cut within a word; the job's progress has the whole text
		list[i].Answer = safetext.Shorten(list[i].Answer, state.MaxAnswer)
	}
	r.Update.Unreachable = &list
	r.counted = true
	for _, text := range s.Unsaved {
		r.ReportWarning("cannot-store", nil, text)
	}
	r.LastSpread = s
	for _, note := range s.Notes {
		r.ReportWarning("overruled", nil, textform.TrimNotePrefix(note))
	}
}

// RecordLateServices replaces the list of unreachable nodes with one that also has the nodes whose
// services lag. ClearConfirmed leaves that list alone: a confirmed map proves nothing about services.
func (r *Run) RecordLateServices(list []state.Unreachable) {
	r.Update.Unreachable = &list
	r.hasSkippedWork = true
}

// NoteSkippedWork records that the nodes which are unreachable at this moment miss a step that the change
// needs. A later confirmation of the map then does not complete the job.
func (r *Run) NoteSkippedWork() { r.hasSkippedWork = r.hasSkippedWork || len(r.ListUnreachable()) > 0 }

// ClearConfirmed takes the nodes off the list of unreachable ones that have confirmed the map since,
// and for which the job has a proof of the effect.
func (r *Run) ClearConfirmed(isProved func(*state.Node) bool) {
	if r.LastSpread.HasConfirmed == nil || r.hasSkippedWork {
		return
	}
	left := []state.Unreachable{}
	cleared := []string{}
	for _, u := range r.ListUnreachable() {
		n := r.State().NodeByName(cluster.Name(u.Node))
		hasCaughtUp := n != nil && r.LastSpread.HasConfirmed(n.UUID) && isProved(n)
		if hasCaughtUp {
			cleared = append(cleared, u.Node)
		} else {
			left = append(left, u)
		}
	}
	if len(cleared) > 0 {
		r.Update.Unreachable = &left
		r.Update.Progress = append(r.Update.Progress,
			"confirmed at a later attempt: "+strings.Join(LimitNames(cleared, maxOfflineNamed), ", "))
	}
}

// isSilent reports whether a node did not answer.
func (s Spread) isSilent(node cluster.Name) bool {
	for _, u := range s.Unreachable {
		if u.Node == string(node) && u.Answer == "" {
			return true
		}
	}
	return false
}

// ListUnreachable returns the nodes that the job has named as not following the newest map.
func (r *Run) ListUnreachable() []state.Unreachable {
	if r.Update.Unreachable != nil {
		return *r.Update.Unreachable
	}
	if j := r.State().Jobs[r.Job.ID]; j != nil {
		return j.Unreachable
	}
	return nil
}

// IsAway reports whether a node did not answer when it got the map.
func (r *Run) IsAway(n *state.Node) bool {
	return Spread{Unreachable: r.ListUnreachable()}.isSilent(n.Name)
}
