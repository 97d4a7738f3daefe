package access

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
)

// onReplacement says, for each field of Input that holds IDs of nodes, what happens to its records when
// other hardware replaces a node's machine.
var onReplacement = map[string]string{
	"Revocations.Machines.Node":  "the state's recordReplaced adds a record with the former machine's ID",
	"Revocations.Nodes":          "recordReplaced gives the former machine the node's place in scopes",
	"Revocations.Disks.Node":     "recordReplaced moves the record",
	"Revocations.RootKeys":       "recordReplaced moves the record",
	"Revocations.ReportedAccess": "recordReplaced moves the record",

	"Revocations.Keys.Node": "the record stays, and has the incarnation with which findHolder identifies the machine",
	"Nodes":                 "the leader's followIncarnation moves the answers",
	"RootKeys":              "the leader's followReplacement moves the keys",
	"RootKeyProblems":       "followReplacement drops the former machine's text",

	"Revocations.Ended.RevokedKey.Node": "the record stays, because it names the key's holder",
	"Revocations.Uses":                  "the record stays with the node, because no report of either machine ends it",
	"Revocations.Partial.Node":          "the record stays, because it names the key's holder, and not a machine that accepts the key",
	"Revocations.Cleared.Nodes":         "the record stays with the node, because a removed machine is judged by its own record",
	"State":                             "it describes the members; its records about machines are those in Revocations",
	"Unrecorded.Maps":                   "signed maps and rosters never change",
	"Clocks.behind":                     "the leader's FindMargins computes it anew, for the members and for Revocations.Machines",
	"DemotionHints":                     "the hints are about the role of a member, and are computed anew each time",
}

// TestEveryRecordAboutANodeFollowsItsMachine makes the author of a new record decide what a replacement
// of the hardware does to it. A fact about a machine that stays under the node's UUID would be attributed
// to the new machine, and access that remains on the former one would not be listed.
func TestEveryRecordAboutANodeFollowsItsMachine(t *testing.T) {
	found := listNodeIDFields(reflect.TypeFor[Input](), "")
	for _, field := range found {
		if onReplacement[field] == "" {
			t.Errorf("Input.%s holds IDs of nodes, but is not in onReplacement. If it describes a machine, move it when the "+
				"machine is replaced: in the state's recordReplaced if it is stored, and otherwise to the ID from "+
				"state.Installation.Locate. Then list it, with what happens to it", field)
		}
	}
	for field := range onReplacement {
		if !slices.Contains(found, field) {
			t.Errorf("Input.%s does not exist: remove it from onReplacement", field)
		}
	}
}

// listNodeIDFields returns the paths of the fields in typ, at any depth, that hold a cluster.NodeID. path
// is the path of typ itself. The search does not look further into a field that onReplacement lists.
func listNodeIDFields(typ reflect.Type, path string) (found []string) {
	if typ == reflect.TypeFor[cluster.NodeID]() || onReplacement[path] != "" {
		return []string{path}
	}

	switch typ.Kind() {
	case reflect.Map:
		return slices.Concat(listNodeIDFields(typ.Key(), path), listNodeIDFields(typ.Elem(), path))
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return listNodeIDFields(typ.Elem(), path)
	case reflect.Struct:
		for field := range typ.Fields() {
			found = append(found, listNodeIDFields(field.Type, strings.TrimPrefix(path+"."+field.Name, "."))...)
		}
	}
	return found
}
