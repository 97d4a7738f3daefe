package floors

import (
	"go/ast"
	"maps"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"testing"
)

func TestFilesAreShort(t *testing.T) {
	for _, s := range load(t) {
		if len(s.code) > maxFileLines {
			t.Errorf("%s has %d lines of code, at most %d are readable", s.path, len(s.code), maxFileLines)
		}
	}
}

func TestFunctionsAreShort(t *testing.T) {
	for _, s := range load(t) {
		if s.test {
			continue
		}
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if n := s.countCodeLines(f); n > maxFuncLines {
				t.Errorf("%s: func %s has %d lines of code, at most %d are readable", s.path, f.Name.Name, n, maxFuncLines)
			}
		}
	}
}

func TestOnlyCodeCounts(t *testing.T) {
	const text = "// comment\npackage p // comment\n\n/*\ncomment\n*/\nvar s = `\n// text\n`\n"
	got := slices.Sorted(maps.Keys(findCodeLines([]byte(text))))
	if want := []int{2, 7, 8, 9}; !slices.Equal(got, want) {
		t.Errorf("got code in the lines %v, want %v", got, want)
	}
}

// Each package has exactly one package comment. Test files may describe their content.
func TestOnePackageComment(t *testing.T) {
	comments := map[string][]string{}
	for _, s := range load(t) {
		if s.test {
			continue
		}
		if comments[s.pkg] == nil {
			comments[s.pkg] = []string{}
		}
		if s.file.Doc == nil {
			continue
		}
		comments[s.pkg] = append(comments[s.pkg], s.path)
		want := "Package " + s.name + " "
		if s.name == "main" {
			want = "Command " + filepath.Base(s.pkg) + " "
		}
		if text := s.file.Doc.Text(); !strings.HasPrefix(text, want) {
			t.Errorf("%s: the package comment begins %.40q, want %q", s.path, text, want)
		}
	}
	for pkg, files := range comments {
		sort.Strings(files)
		if len(files) != 1 {
			t.Errorf("package %s has %d package comments, want 1: %v", pkg, len(files), files)
		}
	}
}

// Tests must not wait for an event by sleeping. A sleep for another reason needs an
// explanation: "why-sleep: ..." on its line or the line above.
func TestSleepsAreExplained(t *testing.T) {
	for _, s := range load(t) {
		if s.test {
			continue
		}
		explained := map[int]bool{}
		for _, group := range s.file.Comments {
			if strings.Contains(group.Text(), "why-sleep:") {
				line := fset.Position(group.End()).Line
				explained[line], explained[line+1] = true, true
			}
		}
		for _, c := range calls(s) {
			if c.name == "time.Sleep" && !explained[c.line] {
				t.Errorf("%s:%d sleeps without a comment that says why-sleep:", s.path, c.line)
			}
		}
	}
}
