package rapi_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"rolekey/masterd/rapi"
	"rolekey/tests/harness/suite"
)

// A copy would come to differ from the served file. Some tools, such as sed -i, replace a link by a
// copy.
func TestManualLinksToServedOpenAPI(t *testing.T) {
	const want = "../masterd/rapi/openapi.yaml"
	if got, err := os.Readlink(filepath.Join(sourceRoot, "docs/openapi.yaml")); got != want {
		t.Errorf("docs/openapi.yaml is not a symbolic link to the served file: got %q, %v\n"+
			"Move any changes to masterd/rapi/openapi.yaml, and run: ln -sf %s docs/openapi.yaml", got, err, want)
	}
}

// An installation has no source tree, so a link would dangle there. The HTML manual is built from the
// same pages.
func TestInstalledManualHasServedOpenAPI(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	cmd := exec.Command("tools/install/pages.sh", dir)
	cmd.Dir = sourceRoot
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("pages.sh: %v\n%s", err, out)
	}

	// A Root refuses links that lead out of its folder.
	pages, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer pages.Close()
	if got, err := pages.ReadFile("openapi.yaml"); !bytes.Equal(got, rapi.OpenAPI) {
		t.Errorf("got %d bytes and the error %v, want the %d bytes of the served file", len(got), err, len(rapi.OpenAPI))
	}
}
