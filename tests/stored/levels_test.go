package stored

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/tests/upgrade"
)

//testsum:readstree

// releasedLists has the SHA-256 digest of the list of each released level. An entry never changes.
var releasedLists = map[int]string{
	12: "72fb6551d74df092c863491da39c8c4d4676f662863179cf9d0336d82c7083af",
	13: "79eeeefdb7a3a2a12bd6bcf5d598ed558206c20f48ccb2864cf7fdc2ccceb600",
	14: "04b271bad50819b343e7a5b0d3fc03daf39a80ad84dd27fc5bd194750e27256a",
}

// firstList is the level of the first list, which also covers all lower levels.
const firstList = 12

// catalog is what the tests compare with the source code.
type catalog struct {
	lists    map[int][]string // the lines of testdata/level-N, by level
	digests  map[int]string   // as in releasedLists
	released int              // the highest level of any release
	newest   int              // the highest level of this checkout
}

func TestStoredDataBelongsToALevel(t *testing.T) {
	found := append(describeSettings(settings.List()), describeFormats(t)...)
	for _, problem := range readCatalog(t).compare(found) {
		t.Error(problem)
	}
}

func readCatalog(t *testing.T) catalog {
	t.Helper()
	c := catalog{
		lists:    map[int][]string{},
		digests:  maps.Clone(releasedLists),
		released: readReleasedLevel(t),
		newest:   cluster.FeatureLevel,
	}

	files, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		level, err := strconv.Atoi(strings.TrimPrefix(file.Name(), "level-"))
		if err != nil || level < firstList {
			t.Fatalf("testdata/%s: want the name level-N, with N from %d on", file.Name(), firstList)
		}
		text, err := os.ReadFile(filepath.Join("testdata", file.Name()))
		if err != nil {
			t.Fatal(err)
		}
		c.lists[level] = strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	}
	return c
}

// readReleasedLevel returns the feature level of the last release in tests/upgrade/releases.
func readReleasedLevel(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("../upgrade/upgrade_test.go")
	if err != nil {
		t.Fatal(err)
	}

	releases := upgrade.Releases()
	version := releases[len(releases)-1].Version
	match := regexp.MustCompile(`var levels = [^}]*"` + regexp.QuoteMeta(version) + `": +(\d+)`).FindSubmatch(text)
	if match == nil {
		t.Fatalf("levels in tests/upgrade/upgrade_test.go lacks the release %s", version)
	}

	level, err := strconv.Atoi(string(match[1]))
	if err != nil {
		t.Fatal(err)
	}
	return level
}

// compare returns a message for each rule that the lists, or the lines found in the source code, break.
func (c catalog) compare(found []string) []string {
	problems := slices.Concat(c.checkDigests(), c.checkUnlisted(found))
	for _, level := range slices.Sorted(maps.Keys(c.lists)) {
		problems = slices.Concat(problems, c.checkMissing(level, found), checkOrder(c.lists[level], found))
		if level > c.released {
			problems = append(problems, c.checkAdditions(level)...)
		}
	}
	return problems
}

// adviseLevel says where additions belong.
func (c catalog) adviseLevel() string {
	next := max(c.newest, c.released+1)
	step := fmt.Sprintf("use the unreleased level %d", next)
	if c.newest < next {
		step = fmt.Sprintf("open level %d in cluster/feature.go, cluster/README.rst and docs/upgrade.rst", next)
	}
	return fmt.Sprintf("Level %d is released; %s. Declare new settings at that level, store nothing new below it, and list the "+
		"additions in tests/stored/testdata/level-%d. See \"Add a feature level\" in CONTRIBUTING.rst.", c.released, step, next)
}

func digestList(lines []string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(lines, "\n")+"\n")))
}

// checkDigests reports the lists of released levels that have changed, or have no recorded digest.
func (c catalog) checkDigests() (problems []string) {
	for level := firstList; level <= c.released; level++ {
		switch got, want := digestList(c.lists[level]), c.digests[level]; {
		case want == "":
			problems = append(problems, fmt.Sprintf("level %d has been released; add this to releasedLists:\n%d: %q,", level, level, got))
		case got != want:
			problems = append(problems, fmt.Sprintf("testdata/level-%d has changed; restore it. %s", level, c.adviseLevel()))
		}
	}
	return problems
}

func (c catalog) checkUnlisted(found []string) []string {
	unlisted := subtract(found, slices.Concat(slices.Collect(maps.Values(c.lists))...))
	if len(unlisted) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("no feature level lists these lines:\n%s\n%s", strings.Join(unlisted, "\n"), c.adviseLevel())}
}

func (c catalog) checkMissing(level int, found []string) []string {
	missing := strings.Join(subtract(c.lists[level], found), "\n")
	switch {
	case missing == "":
		return nil
	case level > c.released:
		return []string{fmt.Sprintf("the code no longer has these lines; delete them from testdata/level-%d:\n%s", level, missing)}
	}
	return []string{fmt.Sprintf("clusters have stored these since level %d or earlier, so they must not be removed, renamed or changed:\n%s", level, missing)}
}

// checkAdditions checks the list of an unreleased level.
func (c catalog) checkAdditions(level int) (problems []string) {
	if level > c.newest {
		return []string{fmt.Sprintf("testdata/level-%d is above cluster.FeatureLevel. %s", level, c.adviseLevel())}
	}

	for _, line := range c.lists[level] {
		_, declared, isSetting := strings.Cut(line, " level ")
		if isSetting && declared != strconv.Itoa(level) {
			problems = append(problems, fmt.Sprintf("%q is listed under level %d, but declared at level %s. %s", line, level, declared, c.adviseLevel()))
		}

		parent := findStrictParent(line)
		isParent := func(other string) bool { return strings.HasPrefix(other, parent+" ") }
		if parent != "" && !strings.HasSuffix(line, " optional") && !slices.ContainsFunc(c.lists[level], isParent) {
			problems = append(problems, fmt.Sprintf("%q would also be written below level %d; tag the field omitempty or omitzero", line, level))
		}
	}
	return problems
}

// checkOrder reports members that are encoded in another order than in list. Decoding accepts only the
// bytes that encoding produces, so the order is part of the format.
func checkOrder(list, found []string) (problems []string) {
	previous := map[string]string{} // the last member so far of each object
	for _, line := range list {
		parent := findStrictParent(line)
		at := slices.Index(found, line)
		if parent == "" || at < 0 {
			continue
		}

		if at < slices.Index(found, previous[parent]) {
			problems = append(problems, fmt.Sprintf("%q is listed after %q, but is encoded before it", line, previous[parent]))
		}
		previous[parent] = line
	}
	return problems
}

// findStrictParent returns the path of the object that contains the member described by line. It returns
// "" if line describes no member, or a member of a job's raw JSON, which is not decoded strictly.
func findStrictParent(line string) string {
	path, _, _ := strings.Cut(line, " ")
	dot := strings.LastIndex(path, ".")
	if dot < 0 || strings.HasPrefix(path, "job/") || strings.HasPrefix(path, "setting/") {
		return ""
	}
	return path[:dot]
}

// subtract returns the lines that are not among others.
func subtract(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}
