package ssconf

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Without a check, only the files that the view changes are written.
func TestFilesFollowTheView(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	view := scene(t, nil)
	f := NewFiles(Dir{Path: path}, func() *candmap.View { return view })
	if err := f.Write(false); err != nil {
		t.Fatal(err)
	}
	right := f.Digests()["ssconf_"+NodeList]
	if right == (cluster.Digest{}) || len(f.Digests()) < 5 {
		t.Fatalf("files %v", f.Digests())
	}
	if err := os.Remove(path(NodeList)); err != nil {
		t.Fatal(err)
	}
	if err := f.Write(false); err != nil || f.Digests()["ssconf_"+NodeList] != (cluster.Digest{}) {
		t.Errorf("without a check it is written, or fails: %v", err)
	}
	if err := f.Write(true); err != nil || f.Digests()["ssconf_"+NodeList] != right {
		t.Errorf("with a check it is not written: %v", err)
	}
	view = &candmap.View{}
	if err := f.Write(false); err != nil || f.Digests()["ssconf_"+NodeList] == right {
		t.Errorf("an old list of nodes is left: %v", err)
	}
}

// CatchUp writes a new view, and hides no change by others.
func TestCatchUp(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	view := scene(t, nil)
	f := NewFiles(Dir{Path: path}, func() *candmap.View { return view })
	if err := errors.Join(f.Write(false), os.Remove(path(NodeList))); err != nil {
		t.Fatal(err)
	}
	view = new(*view)
	if err := f.CatchUp(); err != nil || f.Digests()["ssconf_"+NodeList] != (cluster.Digest{}) {
		t.Errorf("it repairs a file that the view does not change, or fails: %v", err)
	}
	old := f.Digests()
	view = &candmap.View{}
	if err := f.CatchUp(); err != nil || maps.Equal(f.Digests(), old) {
		t.Errorf("the files of the old view are left: %v", err)
	}
}

func TestOverlongFileIsReported(t *testing.T) {
	dir := t.TempDir()
	f := &Files{dir: Dir{Path: func(name string) string { return filepath.Join(dir, name) }}}
	valid := bytes.Repeat([]byte("x"), MaxFile)
	if err := os.WriteFile(f.dir.Path(NodeList), bytes.Repeat(valid, 10), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, ok := f.Digests()["ssconf_"+NodeList]; !ok || got == cluster.DigestOf(valid) {
		t.Errorf("got %s (reported: %t), want a hash that no valid content has", got, ok)
	}
}
