package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/lists"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
)

// Limits on the text of a remaining-access entry.
const (
	maxQuoted  = 300 // maximum length, in bytes, of text quoted from a node
	maxDetails = 3   // maximum number of details, such as key file lines, shown in one entry
	maxNames   = 10
)

// entries collects access paths, grouped by the list entry into which they will be merged.
type entries map[entryKey][]accessPath

func (e entries) add(f accessPath) { e[f.entryKey] = append(e[f.entryKey], f) }

// list returns the entries that are not dismissed, given the set of dismissed IDs. It must not be used
// for people's keys, whose IDs come from assessment.identifyEntry.
func (e entries) list(dismissed map[string]bool) remaining.List {
	listed, _ := e.split(dismissed, computeID)
	return listed
}

// split builds one entry for each group in e, and returns two sorted lists: the remaining access, and
// the entries that the administrator has dismissed. dismissedIDs is the set of dismissed IDs, and
// identify computes the ID of an entry.
//
// A dismissed cause, such as a session, is left out of its entry. The dismissal of an entry counts only
// if the entry's severity allows it. Waived access (see accessPath.isWaived) is in neither list.
func (e entries) split(dismissedIDs map[string]bool, identify func([]accessPath) string) (listed, dismissed remaining.List) {
	listed = make(remaining.List, 0, len(e))
	for _, all := range e {
		var shown, hidden []accessPath
		for _, f := range all {
			switch {
			case f.isWaived(dismissedIDs):
			case f.wasDismissed || dismissedIDs[f.cause]:
				hidden = append(hidden, f)
			default:
				shown = append(shown, f)
			}
		}

		if len(shown) > 0 {
			entry := mergeAccessPaths(identify(shown), shown)
			if entry.Severity.IsDismissible() && dismissedIDs[entry.ID] {
				dismissed = append(dismissed, entry)
			} else {
				listed = append(listed, entry)
			}
		} else if len(hidden) > 0 {
			dismissed = append(dismissed, mergeAccessPaths(identify(hidden), hidden))
		}
	}

	slices.SortFunc(listed, compareEntries)
	slices.SortFunc(dismissed, compareEntries)
	return listed, dismissed
}

// mergeAccessPaths builds one entry of the remaining-access list from access paths with the same
// entryKey.
//
// The access paths may concern a mix of expired keys and working keys. The entry then takes its text,
// expiry and remedies only from the working keys.
func mergeAccessPaths(id string, all []accessPath) remaining.Entry {
	lead := slices.DeleteFunc(slices.Clone(all), func(f accessPath) bool { return f.credential != f.class })
	if len(lead) == 0 {
		lead = all
	}

	f := lead[0]
	e := remaining.Entry{
		ID:         id,
		Holder:     f.holder,
		Credential: f.credential,
		Node:       f.name,
		Reason:     f.reason,
		Severity:   f.severity,
		Until:      findLatestExpiry(lead),
		IsNotice:   !slices.ContainsFunc(all, func(f accessPath) bool { return !f.isNotice }),
		IsAwaited:  !slices.ContainsFunc(all, func(f accessPath) bool { return !f.isAwaited }),
	}

	var details []string
	for _, f := range lead {
		details = lists.AppendNew(details, f.detail)
		e.EndUnknown = cmp.Or(e.EndUnknown, f.uncertainty)
	}

	for _, f := range all {
		e.Keys = append(e.Keys, f.keys...)
		e.Nodes = append(e.Nodes, f.nodes...)
		e.People = append(e.People, f.people...)
		e.Parts = append(e.Parts, f.parts...)
		if f.cause != "" {
			e.Causes = lists.AppendNew(e.Causes, f.cause)
		}
	}

	if len(e.Causes) > 1 {
		e.CauseDetails = map[string]string{}
		for _, f := range all {
			e.CauseDetails[f.cause] = f.detail
		}
	}

	slices.Sort(e.Keys)
	slices.Sort(e.Nodes)
	e.Keys, e.Nodes = slices.Compact(e.Keys), slices.Compact(e.Nodes)

	e.Detail = safetext.Line(safetext.JoinItems(details, maxDetails, "; "))
	hasOneBrief := f.brief != nil && len(details) == 1
	if hasOneBrief {
		e.Brief = new(safetext.Line(*f.brief))
	}

	e.Remedies = mergeRemedies(lead, selectIDsToDismiss(e, lead, details))
	e.Remedy = safetext.Line(textform.FormatRemedies(e.Remedies))
	return e
}

// selectIDsToDismiss returns the IDs to put into the dismiss command that entry e suggests. Normally
// that is just e.ID. If e has more sessions than its text can show, the result has the IDs of the shown
// sessions instead.
func selectIDsToDismiss(e remaining.Entry, all []accessPath, details []string) (ids []string) {
	omitsSessions := len(details) > maxDetails && e.Credential == remaining.Process
	if !omitsSessions {
		return []string{e.ID}
	}
	for _, f := range all {
		if slices.Contains(details[:maxDetails], f.detail) {
			ids = lists.AppendNew(ids, f.cause)
		}
	}
	return ids
}

// mergeRemedies combines the remedies of several access paths. It uses at most maxDetails of the paths,
// not counting those that add nothing new. Of a repeated remedy, only the last occurrence is kept. If a
// suggested dismiss command has no ID yet, the given IDs are inserted.
func mergeRemedies(all []accessPath, ids []string) (merged []finding.Remedy) {
	isNew := func(r finding.Remedy) bool { return !slices.Contains(merged, r) }
	for i, taken := 0, 0; i < len(all) && taken < maxDetails; i++ {
		if own := all[i].remedies; slices.ContainsFunc(own, isNew) {
			merged = slices.DeleteFunc(merged, func(r finding.Remedy) bool { return slices.Contains(own, r) })
			merged = append(merged, own...)
			taken++
		}
	}

	for i, r := range merged {
		if r == adviseDismissal(r.Condition) {
			merged[i].Command = remaining.FormatDismissal(ids...)
		}
	}
	return merged
}

// identifyEntry returns the ID of the entry into which the access paths in all are merged. For a person's
// keys, the ID also depends on the access that the person still has; see chooseID.
func (a *assessment) identifyEntry(all []accessPath) string {
	f := findDecidingAccessPath(all)
	if f.class == remaining.Process {
		return computeID(all) // checkLeftovers has put the person's access into the sessions' IDs
	}
	return a.chooseID(f.record, f.node, func(suffix string) string { return hashEntry(all, suffix) })
}

// computeID returns the ID of the entry into which the access paths in all are merged, unless they concern
// a person's keys. For those, use assessment.identifyEntry.
func computeID(all []accessPath) string { return hashEntry(all, "") }

// findDecidingAccessPath returns the access path whose revocation determines the ID of the merged entry.
func findDecidingAccessPath(all []accessPath) *accessPath {
	deciding := &all[0]
	for i := range all {
		if all[i].revocation.replaces(deciding.revocation) {
			deciding = &all[i]
		}
	}
	return deciding
}

// hashEntry returns the ID of the entry into which the access paths in all are merged. suffix comes from
// chooseID, or is empty. The format of the hashed text must never change. The state stores the IDs that
// the administrator has dismissed, so a change would make dismissed entries reappear.
func hashEntry(all []accessPath, suffix string) string {
	c := all[0].entryKey
	r := findDecidingAccessPath(all).revocation

	text := fmt.Sprintf("%s %s %s %s %s %s %d%s%s",
		c.holder.Kind, c.holder.Name, c.node, c.reason, c.class, r.version, r.number, c.qualifier, suffix)
	if c.class == remaining.Process {
		// Include the sessions' IDs, so that dismissing this entry does not hide a session that appears
		// later.
		for _, f := range all {
			text += f.cause
		}
	}

	var subjects []string
	for _, f := range all {
		subjects = append(subjects, f.subjects...)
		if c.class != remaining.Process && (c.reason == remaining.OtherAccount || c.reason == remaining.Unidentified) {
			// The dismissal of such an entry stores its causes. It must not hide a later key or connection.
			subjects = append(subjects, f.cause)
		}
	}
	slices.Sort(subjects)
	return remaining.ShortenToID(text + strings.Join(slices.Compact(subjects), " "))
}

// findLatestExpiry returns the latest expiry time among the given elements. It returns nil if at least
// one element has no known expiry.
func findLatestExpiry(all []accessPath) *time.Time {
	if slices.ContainsFunc(all, func(f accessPath) bool { return f.until.IsZero() }) {
		return nil
	}
	return new(slices.MaxFunc(all, func(a, b accessPath) int { return a.until.Compare(b.until) }).until.UTC())
}

// quote prepares untrusted text from a node for display. It joins the lines and truncates the result to
// maxQuoted bytes.
func quote(text string) string {
	return safetext.Shorten(strings.ReplaceAll(text, "\n", "; "), maxQuoted)
}

func compareEntries(a, b remaining.Entry) int {
	return cmp.Or(
		cmp.Compare(a.Holder.Name, b.Holder.Name), cmp.Compare(a.Holder.Kind, b.Holder.Kind),
		cmp.Compare(a.Node, b.Node), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.ID, b.ID))
}
