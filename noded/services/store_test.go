package services

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"rolekey/cluster"
)

// files makes the content of a grant from words such as "cert.pem=1".
func files(words ...string) map[string][]byte {
	m := map[string][]byte{}
	for _, w := range words {
		name, text, _ := strings.Cut(w, "=")
		m[name] = []byte(text)
	}
	return m
}

func open(t *testing.T, cfg StoreConfig) *Store {
	t.Helper()
	if cfg.Dir == "" {
		cfg.Dir = filepath.Join(memory(t), "grants")
	}
	s, err := OpenStore(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// memory returns a folder in memory, if this machine has that: a test waits for no disk.
func memory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "grantfiles-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// put writes a grant and checks whether that changes something.
func put(t *testing.T, s *Store, grant string, want bool, words ...string) {
	t.Helper()
	changed, err := s.Put(grant, "", files(words...))
	if err != nil || changed != want {
		t.Fatalf("put %q: changed %v, %v; want %v", words, changed, err, want)
	}
	checkVisible(t, s, grant, words...)
	if list := s.Problems(grant, ""); len(list) > 0 {
		t.Fatalf("after put %q: %q", words, list)
	}
}

// checkVisible checks what a service finds in the folder, and what Files returns.
func checkVisible(t *testing.T, s *Store, grant string, words ...string) {
	t.Helper()
	seen := files()
	entries, err := os.ReadDir(filepath.Join(s.cfg.Dir, grant))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if hidden(e.Name()) {
			continue
		}
		b, err := os.ReadFile(filepath.Join(s.cfg.Dir, grant, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		seen[e.Name()] = b
	}
	got, err := s.Files(grant)
	for _, m := range []map[string][]byte{seen, got} {
		if err != nil || !maps.EqualFunc(m, files(words...), slices.Equal) {
			t.Fatalf("%s has %q (%v), want %q", grant, m, err, words)
		}
	}
}

func TestPut(t *testing.T) {
	s := open(t, StoreConfig{})
	put(t, s, "web", true, "cert.pem=1", "key.pem=1")
	put(t, s, "web", false, "cert.pem=1", "key.pem=1")
	put(t, s, "web", true, "cert.pem=2", "key.pem=2", "crl.pem=")
	put(t, s, "web", true, "cert.pem=2", "both.pem=2")
	put(t, s, "token", true, "secret=x")
	if got, err := s.Names(); err != nil || !slices.Equal(got, []string{"token", "web"}) {
		t.Errorf("names: %q, %v", got, err)
	}
	s = open(t, s.cfg)
	put(t, s, "web", false, "cert.pem=2", "both.pem=2")
	for range 2 {
		if err := s.Remove("web"); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := s.Files("web"); got != nil || err != nil {
		t.Errorf("after the removal: %q, %v", got, err)
	}
	if err := s.RemoveAll(); err != nil {
		t.Fatal(err)
	}
	if left, _ := os.ReadDir(s.cfg.Dir); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

// TestUnchangedFileStays: programs that compare times do not read an unchanged file again.
func TestUnchangedFileStays(t *testing.T) {
	s := open(t, StoreConfig{})
	put(t, s, "web", true, "cert.pem=1", "crl.pem=1")
	was := stat(t, s, "web/cert.pem")
	put(t, s, "web", true, "cert.pem=1", "crl.pem=2")
	put(t, s, "web", true, "cert.pem=1", "crl.pem=3")
	if !os.SameFile(was, stat(t, s, "web/cert.pem")) {
		t.Error("it was written again")
	}
}

func stat(t *testing.T, s *Store, path string) os.FileInfo {
	t.Helper()
	info, err := os.Stat(filepath.Join(s.cfg.Dir, path))
	if err != nil {
		t.Fatal(err)
	}
	return info
}

// TestOldKeyIsGone: no name leads to a key that was replaced. An open file remains readable.
func TestOldKeyIsGone(t *testing.T) {
	s := open(t, StoreConfig{})
	put(t, s, "web", true, "key.pem=old", "ca.pem=1")
	f, err := os.Open(filepath.Join(s.cfg.Dir, "web/key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	put(t, s, "web", true, "key.pem=new", "ca.pem=1")
	info, err := f.Stat()
	if err != nil || info.Sys().(*syscall.Stat_t).Nlink != 0 {
		t.Errorf("the old key still has a name: %v", err)
	}
	b := make([]byte, 3)
	if _, err := f.Read(b); err != nil || string(b) != "old" {
		t.Errorf("its reader gets %q, %v", b, err)
	}
}

func TestModes(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	s := open(t, StoreConfig{})
	put(t, s, "web", true, "key.pem=1")
	for path, want := range map[string]os.FileMode{".": 0o711, "web": 0o750, "web/.current": 0o750, "web/key.pem": 0o640} {
		if got := stat(t, s, path).Mode().Perm(); got != want {
			t.Errorf("%s has mode %v, want %v", path, got, want)
		}
	}
}

// TestGroups: without its group a grant is not written. A group that comes later, or changes
// its number, is followed.
func TestGroups(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: needs root")
	}
	gid := 0
	s := open(t, StoreConfig{Group: func(name string) (int, error) {
		if gid == 0 {
			return systemGroup("no-such-group")
		}
		return gid, nil
	}})
	if changed, err := s.Put("db", "postgres", files("key.pem=1")); changed || !strings.Contains(cluster.HintOf(err), "groupadd --system no-such-group") {
		t.Errorf("unknown group: %v, %v, hint %q", changed, err, cluster.HintOf(err))
	}
	if list := s.Problems("db", "postgres"); len(list) != 1 || !strings.Contains(list[0], "groupadd") {
		t.Errorf("problems: %q", list)
	}
	if left, _ := os.ReadDir(s.cfg.Dir); len(left) > 0 {
		t.Errorf("written: %v", left)
	}
	for _, gid = range []int{4711, 4712} {
		for _, want := range []bool{true, false} {
			if changed, err := s.Put("db", "postgres", files("key.pem=1")); changed != want || err != nil {
				t.Errorf("group %d: changed %v, %v", gid, changed, err)
			}
		}
		for _, path := range []string{"db", "db/.a", "db/.b", "db/key.pem"} {
			if got := stat(t, s, path).Sys().(*syscall.Stat_t).Gid; got != uint32(gid) {
				t.Errorf("%s has group %d, want %d", path, got, gid)
			}
		}
	}
}

// TestGroupIsDeleted: its number may soon be that of another group, which must not read the files.
func TestGroupIsDeleted(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: needs root")
	}
	gone := false
	s := open(t, StoreConfig{Group: func(name string) (int, error) {
		if gone {
			return systemGroup("no-such-group")
		}
		return 4711, nil
	}})
	put := func() error {
		_, err := s.Put("db", "postgres", files("key.pem=1"))
		return err
	}
	if err := errors.Join(put(), s.Ready("db", "postgres")); err != nil {
		t.Fatal(err)
	}
	gone = true
	if err := s.Ready("db", "postgres"); cluster.CodeOf(err) != cluster.CodeNotFound || stat(t, s, "db").Sys().(*syscall.Stat_t).Gid == 4711 {
		t.Errorf("the former group still reads the files: %v", err)
	}
	if err := s.Ready("new", "postgres"); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Error(err)
	}
	gone = false
	if err := put(); err != nil || stat(t, s, "db").Sys().(*syscall.Stat_t).Gid != 4711 {
		t.Errorf("the group is back, and cannot read: %v", err)
	}
}

func TestBadNames(t *testing.T) {
	s := open(t, StoreConfig{})
	for _, name := range []string{"", ".", "..", "../x", "/etc", "a/b", ".current", "a\nb", "a\x00", "-x", strings.Repeat("x", 300)} {
		_, putGrant := s.Put(name, "", files("a=1"))
		_, putFile := s.Put("web", "", map[string][]byte{name: nil})
		_, read := s.Files(name)
		for what, err := range map[string]error{"grant": putGrant, "file": putFile, "read": read, "remove": s.Remove(name)} {
			if err == nil {
				t.Errorf("%s %q is accepted", what, name)
			}
		}
		if len(s.Problems(name, "")) == 0 {
			t.Errorf("%q has no problem", name)
		}
	}
	if left, _ := os.ReadDir(s.cfg.Dir); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}

// TestSecretIsPrivate: the mode that release 0.3.0 gave it is corrected without a change of the files.
func TestSecretIsPrivate(t *testing.T) {
	s := open(t, StoreConfig{Group: func(string) (int, error) { return os.Getegid(), nil }})
	for _, step := range []struct {
		group   string
		changes bool
		mode    os.FileMode
	}{{"", true, 0o600}, {"root", true, 0o640}, {"", false, 0o600}} {
		changed, err := s.Put("key", step.group, map[string][]byte{"secret": []byte("x")})
		if err := errors.Join(err, s.Ready("key", step.group)); err != nil || changed != step.changes || len(s.Problems("key", step.group)) > 0 {
			t.Fatalf("%+v: changed %t, %v", step, changed, err)
		}
		if mode := stat(t, s, "key/.current/secret").Mode(); mode != step.mode {
			t.Errorf("%+v: the mode is %v", step, mode)
		}
	}
}
