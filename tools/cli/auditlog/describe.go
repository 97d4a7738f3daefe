package auditlog

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/internal/report/audit"
	"rolekey/tools/cli/core"
)

// placeholder matches a field of a template, or an optional part. Optional parts do not nest.
var placeholder = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\{[^}]*\}|\[[^\]]*\]`) })

// describeEvent says in plain words what happened, such as "demoted node3". The text includes values
// from the line, which the caller must escape.
func describeEvent(l *audit.Line) string {
	template := chooseTemplate(l)
	hasFailed := l.Outcome != audit.OK

	verb, rest, _ := strings.Cut(template, " ")
	if past, infinitive, ok := strings.Cut(verb, "/"); ok {
		template = past + " " + rest
		if hasFailed {
			template = "could not " + infinitive + " " + rest
		}
	}

	if hasFailed {
		template += " ({outcome}[: {code}])"
	}
	if !strings.Contains(template, "{count}") {
		template += "[; {count} earlier refused call(s) not logged]"
	}

	plural := "s"
	if l.Count == 1 {
		plural = ""
	}
	text, _ := fillTemplate(strings.ReplaceAll(template, "(s)", plural), l)
	return text
}

// chooseTemplate returns the most specific template for l.
func chooseTemplate(l *audit.Line) string {
	kind, template := string(l.Act), cmp.Or(actTemplates[l.Act], unknownAct)
	if l.Act == audit.ChangeCommitted {
		kind, _, _ = strings.Cut(l.Op, " ") // the name of a step may follow
		template = cmp.Or(changeTemplates[kind], template)
	}

	for _, v := range variants {
		if v.kind == kind && getField(l, v.field) == v.value {
			return v.template
		}
	}
	return template
}

// fillTemplate replaces the placeholders of template with the fields of l, in a single pass, so that
// braces in a value are not expanded. A required field that is empty becomes "?", and makes isComplete
// false.
func fillTemplate(template string, l *audit.Line) (text string, isComplete bool) {
	isComplete = true
	text = placeholder().ReplaceAllStringFunc(template, func(match string) string {
		inner := match[1 : len(match)-1]
		if match[0] == '[' {
			if part, ok := fillTemplate(inner, l); ok {
				return part
			}
			return ""
		}

		value := getField(l, inner)
		isComplete = isComplete && value != ""
		return cmp.Or(value, "?")
	})
	return text, isComplete
}

// getField returns the value for a template's placeholder, or "" if l has none. Most names are those of
// the line's JSON members, such as "target" or "after.key".
func getField(l *audit.Line, name string) string {
	switch name, key, _ := strings.Cut(name, "."); name {
	case "before":
		return core.LocalizeTime(l.Before[key])
	case "after":
		return core.LocalizeTime(l.After[key])
	case "act":
		return string(l.Act)
	case "outcome":
		return string(l.Outcome)
	case "code":
		return string(l.Code)
	case "daemon":
		return l.Daemon
	case "person":
		return l.Person
	case "remote":
		return l.Remote
	case "op":
		return l.Op
	case "target":
		return l.Target
	case "job":
		return cmp.Or(l.Target, "a job") // a job that was refused has no number
	case "credential":
		return cmp.Or(l.After["key"], l.Op)
	case "names":
		return strings.Join(listChangedNames(l), ", ")
	case "changes":
		return describeChanges(l)
	case "count":
		if l.Count != 0 {
			return strconv.FormatInt(l.Count, 10)
		}
	}
	return ""
}

// listChangedNames returns the sorted names of the values that differ between l.Before and l.After.
func listChangedNames(l *audit.Line) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(l.Before)), maps.Keys(l.After))
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return l.Before[name] == l.After[name] })
}

// describeChanges lists the values that changed, as in "voter: false -> true".
func describeChanges(l *audit.Line) string {
	var changes []string
	for _, name := range listChangedNames(l) {
		was, is := getField(l, "before."+name), getField(l, "after."+name)
		changes = append(changes, fmt.Sprintf("%s %s -> %s", name, cmp.Or(was, "none"), cmp.Or(is, "none")))
	}
	return strings.Join(changes, "; ")
}

// personIsSubject lists the events whose field "person" says whom the event concerns, not who caused it.
var personIsSubject = []audit.Act{audit.PersonListed, audit.PersonChanged, audit.SessionsEnded, audit.ProcessesEnded, audit.RevokedKeyUsed}

// followsFromMap lists the events that a new map causes. Their calling node has only passed the map on.
var followsFromMap = []audit.Act{audit.MapAccepted, audit.PersonChanged, audit.NodeAccess, audit.HostKeysChanged}

// nameCaller says who caused the event, or returns "-" if a daemon acted on its own. nodeNames maps the
// UUIDs of nodes to their names.
func nameCaller(l *audit.Line, nodeNames map[string]string) string {
	switch {
	case l.Person != "" && !slices.Contains(personIsSubject, l.Act):
		return l.Person
	case l.Actor != "":
		return strings.TrimSuffix(l.Actor, " (local socket)")
	case l.PeerNode != "" && !slices.Contains(followsFromMap, l.Act):
		return "node " + cmp.Or(nodeNames[l.PeerNode], l.PeerNode)
	case l.Act == audit.SSHLogin, l.Remote != "" && l.Outcome != audit.OK:
		return "unknown"
	}
	return "-"
}
