package check

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"rolekey/internal/paths"
)

// TestWrongModes: a private key that others may read is found, and mended once.
func TestWrongModes(t *testing.T) {
	at := paths.Layout{Root: t.TempDir()}
	if err := errors.Join(os.MkdirAll(at.NodeDir(), 0o755), os.WriteFile(at.ServerKey(), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if found := WrongModes(at); len(found) != 0 {
		t.Errorf("found %q", found)
	}
	if err := os.Chmod(at.ServerKey(), 0o644); err != nil {
		t.Fatal(err)
	}
	found := WrongModes(at)
	if len(found) != 1 {
		t.Fatalf("found %q", found)
	}
	var mended []string
	note := func(fault string, err error) {
		if err != nil {
			t.Error(err)
		}
		mended = append(mended, fault)
	}
	MendModes(at, note)
	MendModes(at, note)
	if len(mended) != 1 || mended[0] != found[0] || len(WrongModes(at)) > 0 {
		t.Errorf("mended %q, left %q", mended, WrongModes(at))
	}
}

// TestMendIsCareful: links are not followed, files with another name are spared,
// and rights are only taken away.
func TestMendIsCareful(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(
		os.WriteFile(path("open"), nil, 0o666), os.Chmod(path("open"), 0o466),
		os.WriteFile(path("two"), nil, 0o644), os.Link(path("two"), path("two.other")), os.Symlink(path("two"), path("link")),
	)
	if err != nil {
		t.Fatal(err)
	}
	rule := func(name string) guarded { return guarded{path(name), 0o600, []int{os.Geteuid()}, false} }
	if err := rule("open").repairMode(); err != nil || len(rule("open").listFaults()) > 0 {
		t.Errorf("%v, %q", err, rule("open").listFaults())
	}
	if info, err := os.Stat(path("open")); err != nil || info.Mode().Perm() != 0o400 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	for _, name := range []string{"two", "link"} {
		if err := rule(name).repairMode(); err == nil || len(rule(name).listFaults()) == 0 {
			t.Errorf("%s was changed: %v", name, err)
		}
	}
	if info, err := os.Stat(path("two")); err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
}
