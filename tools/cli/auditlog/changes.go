package auditlog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"rolekey/internal/report/audit"
	"rolekey/masterd/state"
	"rolekey/tools/cli/core"
)

// The suffixes of the values that hold the items which were added to a list, or removed from it.
const (
	addedSuffix   = "_added"
	removedSuffix = "_removed"
)

// absentLimits has the word for each limit of a person's access that is not set. "none" would say the opposite.
var absentLimits = map[string]string{"on": "all", "from": "anywhere", "until": "never", "scoped": "no"}

// listChangedNames returns the sorted names of the values that differ between l.Before and l.After.
func listChangedNames(l *audit.Line) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(l.Before)), maps.Keys(l.After))
	slices.Sort(names)

	// The event of a single grant has two values that are no fields of the grant.
	isGrant := l.Op == state.KindGrants && l.Target != ""
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return l.Before[name] == l.After[name] || (isGrant && (name == "grant" || name == "people"))
	})
}

// listWholeGrants returns the names of the changed grants if l has each as a whole JSON object, as the lines of
// release 0.10.0 and older ones do. Otherwise it returns nil.
func listWholeGrants(l *audit.Line) []string {
	if l.Target != "" {
		return nil
	}
	return slices.DeleteFunc(listChangedNames(l), func(name string) bool {
		return !strings.HasPrefix(cmp.Or(l.After[name], l.Before[name]), "{")
	})
}

// describeChanges lists the values that changed, as in "tags added: db; voter false -> true".
func describeChanges(l *audit.Line) string {
	var changes []string
	for _, name := range listChangedNames(l) {
		if list, verb, items := readListChange(l, name); items != "" {
			changes = append(changes, fmt.Sprintf("%s %s: %s", list, verb, items))
			continue
		}

		absent := nameAbsentValue(l, name)
		was, is := core.LocalizeTime(l.Before[name]), core.LocalizeTime(l.After[name])
		changes = append(changes, fmt.Sprintf("%s %s -> %s", nameField(l, name), cmp.Or(was, absent), cmp.Or(is, absent)))
	}
	return strings.Join(changes, "; ")
}

// describeContents lists the values of an object that was added or removed as a whole, as in "secret db;
// recipients tag:web".
func describeContents(l *audit.Line) string {
	var contents []string
	for _, name := range listChangedNames(l) {
		if list, _, items := readListChange(l, name); items != "" {
			contents = append(contents, list+" "+items)
		} else {
			contents = append(contents, name+" "+cmp.Or(l.After[name], l.Before[name]))
		}
	}
	return strings.Join(contents, "; ")
}

// readListChange reads a value that holds the items which were added to a list, or removed from it. verb is "added"
// or "removed". items is empty if the named value is of another kind.
func readListChange(l *audit.Line, name string) (list, verb, items string) {
	if list, ok := strings.CutSuffix(name, addedSuffix); ok && l.Before[name] == "" {
		return nameField(l, list), "added", formatItems(l.After[name])
	}
	if list, ok := strings.CutSuffix(name, removedSuffix); ok && l.After[name] == "" {
		return nameField(l, list), "removed", formatItems(l.Before[name])
	}
	return "", "", ""
}

// formatItems joins the strings of a JSON array with commas, and quotes those that could be taken for several. It
// returns any other text unchanged.
func formatItems(array string) string {
	var items []string
	if json.Unmarshal([]byte(array), &items) != nil {
		return array
	}

	for i, item := range items {
		if item == "" || strings.ContainsAny(item, ` ,;"`) {
			items[i] = strconv.Quote(item)
		}
	}
	return strings.Join(items, ", ")
}

// nameField returns the name under which the table shows a value of l.
func nameField(l *audit.Line, name string) string {
	if l.Op == state.KindGrants && name == "to" {
		return "recipients"
	}
	return name
}

// nameAbsentValue returns the word that stands for the named value on the side of the change that lacks it.
func nameAbsentValue(l *audit.Line, name string) string {
	isChange := func(kind string) bool { return l.Act == audit.ChangeCommitted && l.Op == kind }
	isPerson := l.Act == audit.PersonChanged || isChange(state.KindAdmin)
	isSetting := isChange(state.KindParamsChange) && name != "master_address"
	field, _, _ := strings.Cut(name, " ") // the name of a CA follows "renew"
	isGrantDefault := isChange(state.KindGrants) && (field == "common_name" || field == "renew")

	switch {
	case isPerson && absentLimits[name] != "":
		return absentLimits[name]
	case l.Before[name] == "true" || l.After[name] == "true":
		return "false"
	case isSetting, isGrantDefault:
		return "default"
	}
	return "none"
}
