package floors

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

// Many packages of noded store a file in the node's folder. Two that chose the same name would
// overwrite each other's data, and the tests of each would pass.
func TestStoredFilesHaveOneOwner(t *testing.T) {
	fileName := regexp.MustCompile(`^"[\w-]+\.json"$`)
	owners := map[string]string{}
	for _, s := range load(t) {
		if s.test || !strings.HasPrefix(s.path, "noded/") {
			continue
		}
		for n := range ast.Preorder(s.file) {
			name, ok := n.(*ast.BasicLit)
			if !ok || !fileName.MatchString(name.Value) {
				continue
			}
			if other, isTaken := owners[name.Value]; isTaken {
				t.Errorf("%s and %s both name the file %s: share a constant, or rename the newer file", other, s.path, name.Value)
			}
			owners[name.Value] = s.path
		}
	}
	if len(owners) == 0 {
		t.Error("found no name of a file")
	}
}
