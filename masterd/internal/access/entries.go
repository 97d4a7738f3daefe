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

// Limits of an entry.
const (
	maxQuoted  = 300 // bytes of a text from a node
	maxDetails = 3   // places that one entry names
	maxNames   = 10
)

// entries collects exposures by their entry.
type entries map[entryKey][]exposure

func (e entries) add(f exposure) { e[f.entryKey] = append(e[f.entryKey], f) }

// list returns the entries, sorted, without what root has dismissed.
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

// mergeExposures makes one entry of the exposures with the same entryKey. If some are about keys
// that still work, only those give it its text, end and remedies.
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
		Until:      findEnd(lead),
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

// selectIDsToDismiss returns the IDs for an entry's dismissal. If the entry has no room for all its
// sessions, these are the IDs of the sessions that it shows.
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

// mergeRemedies returns the remedies of the first exposures that differ in them, and completes the
// dismissal with the IDs. A step that several have in common comes once, after the others.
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

// computeID returns the ID of an entry. The state stores dismissed IDs, so the hashed text is a
// stored format: a change would bring dismissed entries back.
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
	if c.class == remaining.Process { // a dismissal must not hide another session
		for _, f := range all {
			text += f.cause
		}
	}
	return remaining.ShortenToID(text)
}

// findEnd returns when the last of the exposures ends; nil if one does not.
func findEnd(all []exposure) *time.Time {
	if slices.ContainsFunc(all, func(f exposure) bool { return f.until.IsZero() }) {
		return nil
	}
	return new(slices.MaxFunc(all, func(a, b exposure) int { return a.until.Compare(b.until) }).until.UTC())
}

// quote bounds a text from a node.
func quote(text string) string {
	return safetext.Shorten(strings.ReplaceAll(text, "\n", "; "), maxQuoted)
}

func compareEntries(a, b remaining.Entry) int {
	return cmp.Or(
		cmp.Compare(a.Holder.Name, b.Holder.Name), cmp.Compare(a.Holder.Kind, b.Holder.Kind),
		cmp.Compare(a.Node, b.Node), cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.ID, b.ID))
}
