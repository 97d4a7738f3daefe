package docs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
)

// formatSize writes the limit of a body as rpc/README.rst does.
func formatSize(n int64) string {
	for _, unit := range []struct {
		name string
		size int64
	}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}} {
		if n >= unit.size {
			return fmt.Sprint(n/unit.size, " ", unit.name)
		}
	}
	return "none"
}

func formatYes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

var methodRow = regexp.MustCompile("(?m)^([a-z-]+) +``([A-Z]+ /v1[a-z/-]*)\\S*`` +(\\w+) +(yes|no) +(yes|no) +(.+)$")

func TestRPCMethodsAreListed(t *testing.T) {
	var want, got []string
	for _, m := range slices.Concat(rpc.NodedMethods(), rpc.MasterdMethods()) {
		path, _, _ := strings.Cut(m.Path, "{")
		servedStale := m.Stale || m.Tier < rpc.TierCandidate
		want = append(want, strings.Join([]string{m.Name, m.Verb + " " + path, m.Tier.String(), formatYes(servedStale), formatYes(m.Mutating), formatSize(m.MaxBody)}, " | "))
	}
	for _, row := range methodRow.FindAllStringSubmatch(read(t, root+"/rpc/README.rst"), -1) {
		got = append(got, strings.Join(row[1:], " | "))
	}
	for _, row := range want {
		if !slices.Contains(got, row) {
			t.Errorf("rpc/README.rst lacks the row %s", row)
		}
	}
	for _, row := range got {
		if !slices.Contains(want, row) {
			t.Errorf("no method fits the row %s", row)
		}
	}
}

// listMembers returns the JSON members of the structs in a Go file.
func listMembers(t *testing.T, path string) (members []string) {
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		if f, ok := node.(*ast.Field); ok && f.Tag != nil {
			name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
			members = append(members, name)
		}
	}
	return slices.DeleteFunc(members, func(name string) bool { return name == "" || name == "-" })
}

// findSections returns the text from one heading up to another.
func findSections(t *testing.T, text, first, next string) string {
	_, rest, found := strings.Cut(text, "\n"+first+"\n=")
	part, _, ended := strings.Cut(rest, "\n"+next+"\n=")
	if !found || !ended {
		t.Fatalf("there are no sections %q and %q", first, next)
	}
	return part
}

// Readers refuse unknown members, so the specification must name every one.
func TestDocumentMembersAreSpecified(t *testing.T) {
	text := read(t, root+"/candmap/README.rst")
	roster := findSections(t, text, "The roster", "Files")
	for path, section := range map[string]string{
		"candmap/map.go":           findSections(t, text, "The map, format 1", "The beacon, format 1"),
		"candmap/people_codec.go":  findSections(t, text, "The map, format 2", "The beacon, format 1"),
		"cluster/key_options.go":   findSections(t, text, "The map, format 4", "The beacon, format 1"),
		"candmap/beacon.go":        findSections(t, text, "The beacon, format 1", "Who must sign"),
		"candmap/roster.go":        roster,
		"candmap/roster_doc.go":    roster,
		"candmap/roster_change.go": roster,
	} {
		members := listMembers(t, path)
		if len(members) == 0 {
			t.Errorf("%s has no members; have they moved?", path)
		}
		for _, name := range members {
			if !strings.Contains(section, "``"+name+"``") && !strings.Contains(section, `"`+name+`"`) {
				t.Errorf("candmap/README.rst does not name the member %s of %s", name, path)
			}
		}
	}
}

func TestFeatureLevelsAreListed(t *testing.T) {
	rows := regexp.MustCompile(`(?m)^   \* - \d+$`).FindAllString(read(t, root+"/cluster/README.rst"), -1)
	if len(rows) != cluster.FeatureLevel {
		t.Errorf("cluster/README.rst has %d levels, want %d", len(rows), cluster.FeatureLevel)
	}
}
