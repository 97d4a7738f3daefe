package install

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

var docReference = regexp.MustCompile("<([^>:#\\s]+)(?:#[^>]*)?>`_|\\.\\. image:: (\\S+)")

// has reports whether a file or a directory is installed.
func (i *installation) has(name string) bool {
	_, err := os.Stat(path.Join(i.dir, name))
	return err == nil
}

func TestInstalledDocsHaveTheirLinksAndPictures(t *testing.T) {
	suite.Require(t, suite.Slow)
	i := newInstallation(t)
	i.must("install")
	files, found := i.files(), 0
	for name, text := range files {
		if !strings.HasSuffix(name, ".rst") {
			continue
		}
		for _, m := range docReference.FindAllStringSubmatch(text, -1) {
			found++
			if target := path.Join(path.Dir(name), m[1]+m[2]); !i.has(target) {
				t.Errorf("%s refers to %s, which is not installed", name, target)
			}
		}
	}
	for _, name := range []string{"README.rst", "unlock.rst", "openapi.yaml", "rolekey.rules.yml", "rolekey.dashboard.json", "rolekey.nft", "rolekey.ufw", "examples"} {
		if !i.has("/usr/share/doc/rolekey/" + name) {
			t.Errorf("the documentation lacks %s", name)
		}
	}
	if found < 100 {
		t.Errorf("only %d links were found; does the pattern still fit?", found)
	}
}
