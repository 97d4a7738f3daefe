package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/lists"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
)

// Limits on the text of a remaining-access entry.
const (
	maxQuoted  = 300 // maximum length, in bytes, of text quoted from a node
	maxDetails = 3   // maximum number of details, such as key file lines, shown in one entry
	maxNames   = 10
)

// entries collects exposures (ways in which a revoked credential may still work), grouped by the list
// entry into which they will be merged.
type entries map[entryKey][]exposure

func (e entries) add(f exposure) { e[f.entryKey] = append(e[f.entryKey], f) }

// list merges each group in e into one entry, and returns the entries in sorted order. It omits the
// dismissible entries and the causes whose IDs are in dismissed.
func (e entries) list(dismissed map[string]bool) remaining.List {
	list := make(remaining.List, 0, len(e))
	for _, exposures := range e {
		exposures = slices.DeleteFunc(exposures, func(f exposure) bool { return dismissed[f.cause] })
		if len(exposures) == 0 {
			continue
		}

		entry := mergeExposures(exposures)
		isDismissed := entry.Severity.IsDismissible() && dismissed[entry.ID]
		if !isDismissed {
			list = append(list, entry)
		}
	}

	slices.SortFunc(list, compareEntries)
	return list
}

// mergeExposures combines exposures that share an entryKey into one entry of the remaining-access list.
// If some of their keys have expired and others still work, the entry takes its text, expiry and
// remedies only from the working keys.
func mergeExposures(all []exposure) remaining.Entry {
	lead := slices.DeleteFunc(slices.Clone(all), func(f exposure) bool { return f.credential != f.class })
	if len(lead) == 0 {
		lead = all
	}

	f := lead[0]
	e := remaining.Entry{
		ID:         computeID(all),
		Holder:     f.holder,
		Credential: f.credential,
		Node:       f.name,
		Reason:     f.reason,
		Severity:   f.severity,
		Until:      findLatestExpiry(lead),
	}

	var details []string
	for _, f := range lead {
		details = lists.AppendNew(details, f.detail)
		e.EndUnknown = cmp.Or(e.EndUnknown, f.doubt)
	}

	for _, f := range all {
		e.Keys = append(e.Keys, f.keys...)
		e.Nodes = append(e.Nodes, f.nodes...)
		e.People = append(e.People, f.people...)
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
func selectIDsToDismiss(e remaining.Entry, all []exposure, details []string) (ids []string) {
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

// mergeRemedies combines the remedies of up to maxDetails exposures, skipping exposures that add no new
// remedy. A step that several of them share appears only once, at its last position. ids is inserted
// into the dismiss commands that have no ID yet.
func mergeRemedies(all []exposure, ids []string) (merged []finding.Remedy) {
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

// computeID returns the ID of the entry that is merged from the given exposures. The hashed text must
// never change: the state stores the IDs of dismissed entries, so these entries would reappear.
func computeID(all []exposure) string {
	c := all[0].entryKey
	r := all[0].revocation
	for _, f := range all {
		if f.revocation.replaces(r) {
			r = f.revocation
		}
	}

	text := fmt.Sprintf("%s %s %s %s %s %s %d%s",
		c.holder.Kind, c.holder.Name, c.node, c.reason, c.class, r.version, r.number, c.qualifier)
	if c.class == remaining.Process {
		// Include the sessions' IDs, so that dismissing this entry does not hide a session that appears
		// later.
		for _, f := range all {
			text += f.cause
		}
	}
	return remaining.ShortenToID(text)
}

// findLatestExpiry returns the latest expiry time (until) in all, or nil if any element has none.
func findLatestExpiry(all []exposure) *time.Time {
	if slices.ContainsFunc(all, func(f exposure) bool { return f.until.IsZero() }) {
		return nil
	}
	return new(slices.MaxFunc(all, func(a, b exposure) int { return a.until.Compare(b.until) }).until.UTC())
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
