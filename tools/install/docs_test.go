package install

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

var docReference = regexp.MustCompile("<([^>:#\\s]+)(?:#[^>]*)?>`_|\\.\\. image:: (\\S+)")

func TestInstalledDocsHaveTheirLinksAndPictures(t *testing.T) {
	i := newInstallation(t)
	i.must("install")
	files, found := i.files(), 0
	for name, text := range files {
		if !strings.HasSuffix(name, ".rst") {
			continue
		}
		for _, m := range docReference.FindAllStringSubmatch(text, -1) {
			found++
			if target := path.Join(path.Dir(name), m[1]+m[2]); files[target] == "" {
				t.Errorf("%s refers to %s, which is not installed", name, target)
			}
		}
	}
	if found < 100 {
		t.Errorf("only %d links were found; does the pattern still fit?", found)
	}
}
