package docs

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/hints"
)

//testsum:norace these tests check texts and scripts
//testsum:readstree

const root = "../.."

// page is one page of the documentation.
type page struct {
	path, text string
}

// pages returns every .rst file in the tree, by path.
func pages(t *testing.T) map[string]page {
	t.Helper()
	all := map[string]page{}
	paths, err := hints.FindPages(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range paths {
		all[strings.TrimPrefix(p, root+"/")] = page{p, read(t, p)}
	}
	if len(all) < 8 {
		t.Fatalf("found only %d pages", len(all))
	}
	return all
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

var (
	literal = regexp.MustCompile("``([^`\\s]+)``")
	folders = regexp.MustCompile(`^(?:candmap|cluster|docs|examples|internal|man|masterd|noded|pki|rpc|seal|sshkeys|tests|tools)/[\w./-]*$`)
)

func TestNamedFilesExist(t *testing.T) {
	found := 0
	for name, p := range pages(t) {
		for _, m := range literal.FindAllStringSubmatch(p.text, -1) {
			if !folders.MatchString(m[1]) {
				continue
			}
			found++
			if !exists(filepath.Join(root, m[1])) {
				t.Errorf("%s names %s, which does not exist", name, m[1])
			}
		}
	}
	if found < 30 {
		t.Errorf("only %d paths were found; does the pattern still fit?", found)
	}
}

var (
	testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)[A-Z]\w*)\(`)
	testName = regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z]\w*`)
	family   = regexp.MustCompile(`^(?:Test|Fuzz)[GW]\d+$`)
)

// tests returns the names of all tests in the tree.
func tests(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root && strings.HasPrefix(d.Name(), ".") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		for _, m := range testFunc.FindAllStringSubmatch(read(t, path), -1) {
			names[m[1]] = true
		}
		return nil
	})
	if err != nil || len(names) < 100 {
		t.Fatalf("found only %d tests: %v", len(names), err)
	}
	return names
}

func TestNamedTestsExist(t *testing.T) {
	all := tests(t)
	for name, p := range pages(t) {
		for _, test := range testName.FindAllString(p.text, -1) {
			if !all[test] && !family.MatchString(test) {
				t.Errorf("%s names %s, which does not exist", name, test)
			}
		}
	}
}

// Every guarantee, and every weakness of Ganeti, has tests with its number in their
// names.
func TestGuaranteesAreTested(t *testing.T) {
	all := tests(t)
	for kind, name := range map[string]string{"G": "docs/security.rst", "W": "docs/guarantees.rst"} {
		text := read(t, filepath.Join(root, name))
		for n := 1; n <= 10; n++ {
			number := fmt.Sprint(kind, n)
			if !strings.Contains(text, "* - "+number+"\n") {
				t.Errorf("%s has no row %s", name, number)
			}
			bears := regexp.MustCompile("^Test" + number + "[A-Z]")
			if !slices.ContainsFunc(slices.Collect(maps.Keys(all)), bears.MatchString) {
				t.Errorf("no test is named after %s", number)
			}
		}
	}
}

// constants returns the values of a file's constants.
func constants(t *testing.T, path, pattern string) map[string]bool {
	t.Helper()
	values := map[string]bool{}
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, filepath.Join(root, path)), -1) {
		values[m[1]] = true
	}
	if len(values) < 5 {
		t.Fatalf("%s: found only %d constants", path, len(values))
	}
	return values
}

func TestVerifyCodesExist(t *testing.T) {
	known := map[string]bool{}
	for _, c := range wire.ReportedVerifyCodes {
		known[c] = true
	}
	for name, p := range pages(t) {
		for _, m := range regexp.MustCompile("``(E[A-Z]{6,})``").FindAllStringSubmatch(p.text, -1) {
			if !known[m[1]] {
				t.Errorf("%s names the code %s, which verify does not report", name, m[1])
			}
		}
	}
}

// Every direct dependency in go.mod is explained in the docs, with its version.
func TestModulesAreExplained(t *testing.T) {
	text := pages(t)["DEPENDENCIES.rst"].text
	direct := regexp.MustCompile(`(?m)^\t(\S+ v\S+)$`).FindAllStringSubmatch(read(t, filepath.Join(root, "go.mod")), -1)
	if len(direct) < 10 {
		t.Fatalf("found only %d direct requirements", len(direct))
	}
	for _, m := range direct {
		if !strings.Contains(text, m[1]) {
			t.Errorf("DEPENDENCIES.rst does not explain %s", m[1])
		}
	}
}
