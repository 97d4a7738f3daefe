package checkout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"rolekey/tests/harness/suite"
)

// makefile copies its only source unless that is empty, and counts the builds.
const makefile = "programs:\n\tmkdir -p $(BIN); cp source $(BIN)/program; test -s source\n\techo >>bin/builds\n"

func writeFile(t *testing.T, root, name, text string) {
	t.Helper()
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, root, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestBuildFollowsSources(t *testing.T) {
	suite.RequirePrograms(t, "make")
	root := t.TempDir()
	writeFile(t, root, "Makefile", makefile)
	for _, step := range []struct {
		source string // empty if it does not compile
		builds int
	}{{"a", 1}, {"a", 1}, {"b", 2}, {"", 2}, {"b", 3}} {
		writeFile(t, root, "source", step.source)
		var g errgroup.Group
		for range 3 {
			g.Go(func() error {
				_, err := Programs.buildIn(root)
				return err
			})
		}
		if err := g.Wait(); (err != nil) != (step.source == "") {
			t.Fatalf("%+v: error %v", step, err)
		}
		program, builds := readFile(t, root, "bin/test/programs/program"), len(readFile(t, root, "bin/builds"))
		if program != step.source || builds != step.builds {
			t.Fatalf("%+v: program %q after %d builds", step, program, builds)
		}
	}
}

// TestGoDoesNotCacheResults runs the real go test twice, because DisableTestCache depends on how it works.
func TestGoDoesNotCacheResults(t *testing.T) {
	suite.Require(t, suite.Slow)
	root := t.TempDir()
	writeFile(t, root, "go.mod", "module m\n\ngo 1.27\n")
	for name, body := range map[string]string{
		"control": "func TestA(*testing.T) {}",
		"early":   "func TestA(*testing.T) {}\nfunc TestMain(m *testing.M) { DisableTestCache(); m.Run() }",
		"late":    "func TestA(*testing.T) { DisableTestCache() }",
	} {
		writeFile(t, root, name+"/checkout.go", readFile(t, ".", "checkout.go"))
		writeFile(t, root, name+"/a_test.go", "package checkout\nimport \"testing\"\n"+body)
	}
	var out []byte
	for range 2 {
		cmd := exec.Command("go", "test", "-trimpath", "-vet=off", "./...")
		cmd.Dir, cmd.Env = root, append(os.Environ(), "GOFLAGS=", "CGO_ENABLED=0")
		var err error
		if out, err = cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	if strings.Count(string(out), "(cached)") != 1 || !strings.Contains(string(out), "m/control\t(cached)") {
		t.Errorf("want only the control from the cache:\n%s", out)
	}
}
