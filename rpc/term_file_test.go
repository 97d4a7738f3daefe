package rpc

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestTermFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "term")
	s, err := OpenTermFile(path)
	if err != nil || s.Highest() != (Stamp{}) {
		t.Fatalf("new: %v, %v", s.Highest(), err)
	}
	stamp := func(text string) Stamp {
		st, err := ParseStamp(text)
		if err != nil {
			t.Fatal(err)
		}
		return st
	}
	for _, c := range []struct{ raise, want string }{
		{"1.1 0", "1.1 0"},
		{"1.1 5", "1.1 5"},
		{"1.1 3", "1.1 5"},
		{"1.1 18446744073709551615", "1.1 18446744073709551615"},
		{"1.2 4", "1.2 4"},
		{"1.1 9", "1.2 4"},
		{"2.1 3", "2.1 3"},
		{"1.9 9", "2.1 3"},
	} {
		if err := s.Raise(stamp(c.raise)); err != nil || s.Highest() != stamp(c.want) {
			t.Errorf("after %s: %s, %v", c.raise, s.Highest(), err)
		}
		if again, err := OpenTermFile(path); err != nil || again.Highest() != stamp(c.want) {
			t.Errorf("after %s, reopened: %v", c.raise, err)
		}
	}
	if err := errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := s.Raise(stamp("2.1 10")); err == nil || s.Highest() != stamp("2.1 3") {
		t.Errorf("a term that is not stored counts: %s, %v", s.Highest(), err)
	}
	for _, damaged := range []string{"", "many", "7\n", "1.1 7", "1.1 7\n\n", "1.1 07\n", "1.1\n", "1.1 7 8\n"} {
		bad := filepath.Join(t.TempDir(), "term")
		if err := os.WriteFile(bad, []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenTermFile(bad); err == nil {
			t.Errorf("%q is read as a term", damaged)
		}
	}
}

func TestTermFileCreatesLostFolder(t *testing.T) {
	s, err := OpenTermFile(filepath.Join(t.TempDir(), "lost", "term"))
	if err != nil {
		t.Fatal(err)
	}

	stamp, err := ParseStamp("1.1 5")
	if err = errors.Join(err, s.Raise(stamp)); err != nil {
		t.Errorf("got %v, want the stamp stored in a new folder", err)
	}
}
