package floors

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var readsStrictly = regexp.MustCompile(`atomicfile\.Read(JSON|Format)\(`)

// TestStrictFilesAreCheckedForRollback: a package that refuses unknown members in a local file has
// a test that keeps new members out of it.
func TestStrictFilesAreCheckedForRollback(t *testing.T) {
	tree := os.DirFS(root)
	for top := range floors {
		err := fs.WalkDir(tree, top, func(file string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(tree, file)
			if readsStrictly.Match(text) {
				if _, err := fs.Stat(tree, path.Join(path.Dir(file), "rollback_test.go")); err != nil {
					t.Errorf("%s needs a test with rollbacktest.CheckFile: %v", file, err)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
