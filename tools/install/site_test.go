package install

import (
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestSiteConvertsAndChecksLinks builds a small manual with one link of each kind.
func TestSiteConvertsAndChecksLinks(t *testing.T) {
	suite.Require(t, suite.Slow)
	suite.RequirePrograms(t, "sphinx-build")
	source := &installation{t: t, dir: t.TempDir()}
	in(t, "../..", "cp", "-r", "--parents", "docs/conf.py", "docs/_site", versionFile, "tools/install/pages.sh", "tools/install/site.sh", source.dir)
	const index = "Start\n=====\n\n`g`_\n\n.. _g: ../man/tool.8.rst\n\n.. toctree::\n\n   man/tool.8\n\n" +
		"`a <../man/tool.8.rst#admin-remove>`__ `b <../examples/web>`__ `c <../examples/web/a.conf>`__\n" +
		"`d <api.yaml>`__ `the\nformat <../internal/format.go#x>`__ `n <../internal/README.rst#notes>`__\n"
	source.write("internal/README.rst", "Notes\n=====\n\n`back <../docs/index.rst>`__ `more <x/README.rst>`__\n")
	source.write("docs/index.rst", index)
	source.write("docs/api.yaml", "openapi\n")
	source.write("examples/web/a.conf", "listen 443\n")
	source.write("examples/web/b.sh", "tool --dry-run <"+strings.Repeat("long-", 8)+"name\n")
	source.write("man/tool.8.rst", "Tool\n====\n\nadmin remove\n------------\n\n`back <../docs/index.rst#start>`__ --force\n\n"+
		"``--ssh-key=/a/path/that/is/wider/than/a/phone``\n")
	in(t, source.dir, "tools/install/site.sh", "--strict", "sphinx-build", "cache", "html")
	files := source.files()
	for name, texts := range map[string][]string{
		"index.html":               {`"man/tool.8.html#admin-remove">a<`, `"examples/web/README.html">b<`, `"examples/web/a.conf.html">c<`, "format (in the source:", `"internal/README.html#notes">n<`},
		"man/tool.8.html":          {`"../index.html#start">back<`, "--force", `"><span class="pre">--ssh-key</span>=/a/path`},
		"examples/web/a.conf.html": {"listen 443"},
		"examples/web/b.sh.html":   {`tool <span class="pre">--dry-run</span> &lt;long-long-`}, // only the long word may wrap
		"internal/README.html":     {`"../index.html">back<`, "more (in the source:"},
		"api.yaml":                 {"openapi"},
		"searchindex.js":           {"listen"},
	} {
		for _, text := range texts {
			if !strings.Contains(files["/html/"+name], text) {
				t.Errorf("%s lacks %s", name, text)
			}
		}
	}

	// Broken links do not stop a package, but they fail make docs, also if the site is in the cache.
	source.write("docs/index.rst", index+"`e <gone.rst>`__ `f <../man/tool.8.rst#gone>`__\n")
	in(t, source.dir, "tools/install/site.sh", "sphinx-build", "cache", "html")
	said := in(t, source.dir, "sh", "-c", "! tools/install/site.sh --strict sphinx-build cache html 2>&1")
	if !strings.Contains(said, "missing file: gone.rst") || !strings.Contains(said, "missing anchor: man/tool.8.rst#gone") {
		t.Errorf("the warnings are\n%s", said)
	}
}
