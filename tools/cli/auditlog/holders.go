package auditlog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/auditsearch"
	"rolekey/internal/safetext"
)

// holder collects what all nodes have reported about one person, node or unmanaged key.
type holder struct {
	kind auditsearch.HolderKind
	id   string // the name, or the fingerprint of an unmanaged key

	// entries has the reports of each node, keyed by the node's name. A node has several reports if the holder's keys
	// or restrictions have changed.
	entries map[string][]auditsearch.Holder
}

// collectHolders returns each holder of the answers once, in no particular order.
func collectHolders(answers []auditsearch.Access) []*holder {
	type identity struct {
		kind auditsearch.HolderKind
		id   string
	}
	found := map[identity]*holder{}
	for _, answer := range answers {
		for _, entry := range answer.Holders {
			key := identity{entry.Kind, entry.Name}
			if entry.Kind == auditsearch.UnmanagedKey && len(entry.Keys) > 0 {
				key.id = strings.Join(entry.Keys, ",")
			}

			if found[key] == nil {
				found[key] = &holder{key.kind, key.id, map[string][]auditsearch.Holder{}}
			}
			entries := found[key].entries
			entries[string(answer.Node)] = append(entries[string(answer.Node)], entry)
		}
	}
	return slices.Collect(maps.Values(found))
}

// listNodes returns the sorted names of the nodes on which h could log in.
func (h *holder) listNodes() []string { return slices.Sorted(maps.Keys(h.entries)) }

// listEntries returns the reports of all nodes.
func (h *holder) listEntries() (entries []auditsearch.Holder) {
	for _, node := range h.listNodes() {
		entries = append(entries, h.entries[node]...)
	}
	return entries
}

// listNames returns the names of h, of which there is at least one. Only an unmanaged key can have several, because
// each file may give it another comment.
func (h *holder) listNames() (names []string) {
	if h.kind == auditsearch.UnmanagedKey {
		for _, entry := range h.listEntries() {
			if comment := entry.Details["comment"]; comment != "" {
				names = append(names, markName("key", comment))
			}
		}
	}
	if len(names) == 0 {
		return []string{h.id}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// nameKind returns the text of the column "Kind".
func (h *holder) nameKind() string {
	switch h.kind {
	case auditsearch.Node:
		return "candidate"
	case auditsearch.UnmanagedKey:
		return "unmanaged key"
	}
	return string(h.kind)
}

// listRestrictions describes each restriction of h, as in "from: 10.0.0.0/8". If a restriction differs between keys,
// nodes or times, all its values are alternatives, and the absence of the restriction is the first of them.
func (h *holder) listRestrictions() (texts []string) {
	entries := h.listEntries()
	values := map[string][]string{}
	counts := map[string]int{} // the number of entries that have each restriction
	for _, entry := range entries {
		for name, list := range readRestrictions(entry) {
			values[name] = append(values[name], list...)
			counts[name]++
		}
	}

	for _, name := range slices.Sorted(maps.Keys(values)) {
		list := values[name]
		if counts[name] < len(entries) {
			list = append(list, "")
		}
		slices.Sort(list)
		list = slices.Compact(list)

		for i, value := range list {
			list[i] = formatRestriction(name, value)
		}
		if name == "until" { // the column "When" uses that word for the end of the access
			name = "expires"
		}
		texts = append(texts, name+": "+safetext.JoinWithCount(list, maxListed, " or ", " or %d more"))
	}
	return texts
}

// readRestrictions returns the values of each restriction of entry. The options of all keys of a person have the name
// "options", like those of an unmanaged key. They include "" if only some of the keys have options.
func readRestrictions(entry auditsearch.Holder) map[string][]string {
	values := map[string][]string{}
	var keyOptions []string
	for name, value := range entry.Details {
		switch {
		case value == "" || name == "comment":
		case strings.HasSuffix(name, "_options"):
			keyOptions = append(keyOptions, value)
		default:
			values[name] = []string{value}
		}
	}

	if len(keyOptions) > 0 {
		if len(keyOptions) < len(entry.Keys) {
			keyOptions = append(keyOptions, "")
		}
		values["options"] = keyOptions
	}
	return values
}

// formatRestriction formats one value of the named restriction. An empty value means that it is not set.
func formatRestriction(name, value string) string {
	if t, err := time.Parse(time.RFC3339, value); err == nil {
		return t.UTC().Format("2006-01-02 15:04")
	}
	return cmp.Or(strings.ReplaceAll(value, ",", ", "), absentLimits[name], "none")
}
