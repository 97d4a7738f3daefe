package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

func TestUnlistedSkipsFail(t *testing.T) {
	const list = "# Why.\nany p/TestListed on purpose\nuser .* needs root\n"
	stream := goTest(t, map[string]string{"p/p_test.go": testFile(`
		func TestListed(t *testing.T) {
			t.Run("sub", func(t *testing.T) { t.Skip("on purpose") })
			t.Run("other", func(t *testing.T) { t.Skip("sshd does not start") })
		}
		func TestListedNot(t *testing.T) { t.Skip("on purpose") }
		func TestRoot(t *testing.T) { t.Skip("needs root") }
		func TestParent(t *testing.T) { t.Run("good", func(*testing.T) {}); t.Skip("halfway") }`)}, "./...")
	for who, want := range map[account]string{
		user: "failed:\n  m/p TestListed/other (skipped)\n  m/p TestListedNot (skipped)\n  m/p TestParent (skipped)\n1 passed, 3 failed, 2 skipped\n",
		root: "  m/p TestRoot (skipped)\n  m/p TestParent (skipped)\n1 passed, 4 failed, 1 skipped\n",
	} {
		skips, err := parseSkips("skips", list, who)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if ok, err := sumEvents(&out, skips, bytes.NewReader(stream)); ok || err != nil || !strings.HasSuffix(out.String(), want) {
			t.Errorf("%s: %v, %v:\n%s", who, ok, err, &out)
		}
	}
}

func TestBadSkipLists(t *testing.T) {
	for text, want := range map[string]string{
		"any a b":                    "skips:1: no comment",
		"# Why.\nany a b\n\nany c d": "skips:4: no comment",
		"# Why.\nany a":              "skips:2: want",
		"# Why.\nnobody a b":         "skips:2: want",
		"# Why.\nany ( b":            "skips:2: error parsing",
		"# Why.\nuser a (":           "skips:2: error parsing",
	} {
		if _, err := parseSkips("skips", text, root); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
	t.Setenv(skipsVar, t.TempDir()+"/missing")
	if _, err := loadSkips(); err == nil {
		t.Error("a missing list allows all")
	}
}

// TestListOfCI: CI accepts no missing sshd, and root's run no skip for want of root or of a program.
func TestListOfCI(t *testing.T) {
	text, err := os.ReadFile("../../.ci/skips")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		who     account
		message string
		allowed bool
	}{
		{user, "SKIP: needs root", true},
		{root, "SKIP: needs root", false},
		{root, "promtool is not installed", false},
		{root, "make test-systems runs this", false},
		{root, "sshd is not installed", false},
		{user, "sshd is not installed", false},
		{user, "there is no sshd\n" + suite.MissingAdvice, false},
	} {
		skips, err := parseSkips("skips", string(text), c.who)
		if err != nil {
			t.Fatal(err)
		}
		if skips.allowsSkip("rolekey/noded", "TestA", c.message) != c.allowed {
			t.Errorf("%+v", c)
		}
	}
}
