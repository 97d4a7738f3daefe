package docs

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	link      = regexp.MustCompile("<([^<>:`]*[^<>:`_])>`_|\\.\\. (?:image|figure):: (\\S+)")
	anchored  = regexp.MustCompile(`(?m)^(\S.*)\n(?:={2,}|-{2,}|~{2,}|\^{2,})$|^ *\.\. _([^:\n]+):$`)
	separator = regexp.MustCompile(`[^a-z0-9]+`)
)

// listAnchors returns the ids that docutils gives to the headings and labels of a page.
func listAnchors(text string) (ids []string) {
	for _, m := range anchored.FindAllStringSubmatch(text, -1) {
		id := separator.ReplaceAllString(strings.ToLower(m[1]+m[2]), "-")
		ids = append(ids, strings.TrimRight(strings.TrimLeft(id, "-0123456789"), "-"))
	}
	return ids
}

// canFollow reports whether the target of a link in the file from exists, with its anchor.
func canFollow(t *testing.T, from, target string) bool {
	t.Helper()
	file, anchor, _ := strings.Cut(target, "#")
	path := from
	if file != "" {
		path = filepath.Join(filepath.Dir(from), file)
	}
	return exists(path) && (anchor == "" || slices.Contains(listAnchors(read(t, path)), anchor))
}

func TestLinksLeadSomewhere(t *testing.T) {
	found := 0
	for name, p := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(p.text, -1) {
			found++
			if target := m[1] + m[2]; !canFollow(t, p.path, target) {
				t.Errorf("%s links to %s, which does not exist", name, target)
			}
		}
	}
	if found < 100 {
		t.Errorf("only %d links were found; does the pattern still fit?", found)
	}
}

var (
	shippedSource = regexp.MustCompile(`\.(?:go|sh|service|socket|timer|conf|toml|cil|ya?ml|json|js|html|j2)$`)
	goComment     = regexp.MustCompile(`(?m)^\s*//.*$`)
	namedPage     = regexp.MustCompile(`(?:\bdocs/|\b[Ss]ee )([a-z][a-z/-]*\.rst(?:#[a-z0-9-]+)?)`)
)

func TestPagesThatMessagesNameExist(t *testing.T) {
	found := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		if d.IsDir() && (strings.HasPrefix(d.Name(), ".") || slices.Contains([]string{"bin", "tests", "testdata", "vendor"}, d.Name())) {
			return fs.SkipDir
		}
		if d.IsDir() || !shippedSource.MatchString(path) || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		for _, m := range namedPage.FindAllStringSubmatch(goComment.ReplaceAllString(read(t, path), ""), -1) {
			found++
			if target := strings.TrimPrefix(m[1], "docs/"); !canFollow(t, root+"/docs/index.rst", target) {
				t.Errorf("%s names docs/%s, which does not exist", path, target)
			}
		}
		return nil
	})
	if err != nil || found < 10 {
		t.Errorf("found only %d names of pages: %v", found, err)
	}
}
