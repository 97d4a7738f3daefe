package sshfiles

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// TestDifferences: damage in the block of known_hosts and a lost drop-in are reported, and
// files of others are not.
func TestDifferences(t *testing.T) {
	m, v := newMachine(t), view(time.Hour)
	known, dropIn := filepath.Join(m.cfg.Paths.RootHome(), ".ssh/known_hosts"), m.cfg.Paths.SSHDropIn()
	for name, spoil := range map[string]func() error{
		"damage": func() error {
			return os.WriteFile(known, []byte("# BEGIN ROLEKEY "+ct.Cluster.String()+"\nx\n"), 0o600)
		},
		"no drop-in":  func() error { return os.Remove(dropIn) },
		"other lines": func() error { return os.WriteFile(known+".mine", nil, 0o600) },
	} {
		if err := m.Derive(t.Context(), v, true); err != nil {
			t.Fatal(err)
		}
		if found := m.Differences(t.Context(), v); len(found) > 0 {
			t.Fatalf("before: %q", found)
		}
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		if found := m.Differences(t.Context(), v); (len(found) > 0) != (name != "other lines") {
			t.Errorf("%s: %q", name, found)
		}
	}
}

// TestDropInsOfSSHDAreWatched: a change in one of them may move authorized_keys, and then
// locks all candidates out until noded looks.
func TestDropInsOfSSHDAreWatched(t *testing.T) {
	m := newMachine(t)
	if err := m.Authorize(t.Context(), view(time.Hour), fresh()); err != nil {
		t.Fatal(err)
	}
	path := m.conf + ".d/10-local.conf"
	if files := m.Watched(); !slices.ContainsFunc(files, func(f string) bool { ok, _ := filepath.Match(f, path); return ok }) {
		t.Errorf("%s is not among %q", path, files)
	}
}

// TestG8WriterMeetsTheMap: a program that has the file open when a map comes loses nothing,
// and does not delay the map for long.
func TestG8WriterMeetsTheMap(t *testing.T) { synctest.Test(t, testWriterMeetsTheMap) }

func testWriterMeetsTheMap(t *testing.T) {
	m := newMachine(t)
	if err := m.Authorize(t.Context(), view(time.Hour), fresh()); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(m.keys, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	written := make(chan struct{})
	time.AfterFunc(writerWait*7/2, func() { _, _ = f.WriteString("# late\n"); _ = f.Close(); close(written) })
	err = m.Authorize(t.Context(), view(time.Hour/2), fresh())
	<-written
	if text := m.read(m.keys); err != nil || !strings.HasSuffix(text, "# late\n") || !strings.Contains(text, "# END ROLEKEY") {
		t.Errorf("%v, file is\n%s", err, text)
	}
}

// TestWriterThatNeverEnds: while a program keeps the file open each map reports it, and only
// the first one waits for the program.
func TestWriterThatNeverEnds(t *testing.T) { synctest.Test(t, testWriterThatNeverEnds) }

func testWriterThatNeverEnds(t *testing.T) {
	m, v := newMachine(t), view(time.Hour)
	if err := m.Authorize(t.Context(), v, fresh()); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(m.keys, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	stray := strings.Replace(m.read(m.keys), "# END ROLEKEY", "# stray\n# END ROLEKEY", 1)
	if _, err := f.WriteAt([]byte(stray), 0); err != nil {
		t.Fatal(err)
	}
	const maps = 12
	began := time.Now()
	for range maps {
		if err := m.Authorize(t.Context(), v, fresh()); !errors.Is(err, sshkeys.ErrWriting) {
			t.Fatalf("error %v", err)
		}
	}
	if took, each := time.Since(began), writerTries*writerWait; took > each {
		t.Errorf("%d maps took %s: each waited %s", maps, took, each)
	}
	_ = f.Close()
	if err := m.Authorize(t.Context(), v, fresh()); err != nil || strings.Contains(m.read(m.keys), "# stray\n# END") {
		t.Errorf("afterwards: %v, file is\n%s", err, m.read(m.keys))
	}
}

// TestLeaveWaitsForABriefWriter: a child that is being started has the file open for a moment.
func TestLeaveWaitsForABriefWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		if err := m.Authorize(t.Context(), view(time.Hour), fresh()); err != nil {
			t.Fatal(err)
		}
		f, err := os.OpenFile(m.keys, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(writerWait/2, func() { _ = f.Close() })
		if err := m.remove(t.Context()); err != nil || strings.Contains(m.read(m.keys), "ROLEKEY") {
			t.Errorf("error %v, file is\n%s", err, m.read(m.keys))
		}
	})
}

// TestKeyFileNamedInTheConfiguration: noded.toml may choose a file that is not the first of sshd's list.
func TestKeyFileNamedInTheConfiguration(t *testing.T) {
	m := newMachine(t)
	m.follow(alice)
	own := filepath.Join(filepath.Dir(m.keys), "rolekey_keys")
	m.write(m.conf, "authorizedkeysfile .ssh/a .ssh/rolekey_keys\nstrictmodes yes\n"+noListener)
	overrides := sshd.Overrides{SSHD: filepath.Join(m.cfg.Paths.Root, "sshd"), SSHDConfig: m.conf, AuthorizedKeys: own}
	m.cfg.SSHD = sshd.New(sshd.Config{Paths: m.cfg.Paths, Overrides: overrides, Log: m.cfg.Log})
	m.Files = New(m.cfg)
	m.follow(alice)
	presenceFiles, _ := filepath.Glob(filepath.Join(filepath.Dir(own), ".*"))
	if m.read(m.keys) != "" || !strings.Contains(m.read(own), "person:alice") || len(presenceFiles) != 1 || !strings.Contains(presenceFiles[0], "rolekey_keys") {
		t.Errorf("marks %q; the first file has\n%s\nand the second\n%s", presenceFiles, m.read(m.keys), m.read(own))
	}
}
