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

// list builds the sorted list of remaining access, with one entry for each group in e.
//
// The argument is the set of IDs that the administrator has dismissed. Access with a dismissed cause,
// such as a session, is left out. A dismissed entry is left out if its severity allows a dismissal.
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

// mergeExposures builds one entry of the remaining-access list from exposures with the same entryKey.
// Each exposure is one way in which a revoked credential may still work.
//
// The exposures may concern a mix of expired keys and working keys. The entry then takes its text,
// expiry and remedies only from the working keys.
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

// mergeRemedies combines the remedies of several exposures (ways in which a revoked credential may
// still work). It uses at most maxDetails exposures, not counting those that add nothing new. Of a
// repeated remedy, only the last occurrence is kept. If a suggested dismiss command has no ID yet, the
// given IDs are inserted.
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

// computeID returns the ID of an entry in the remaining-access list, given the items that are merged
// into the entry. The ID is a hash, and the format of the hashed text must never change. The state
// stores the IDs that the administrator has dismissed, so a change would make dismissed entries
// reappear.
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

// findLatestExpiry returns the latest expiry time among the given elements. It returns nil if at least
// one element has no known expiry.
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
