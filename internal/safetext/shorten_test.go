package safetext

import (
	"testing"
	"unicode/utf8"
)

func TestCutForms(t *testing.T) {
	for _, c := range []struct {
		text          string
		limit         int
		marked, valid string
	}{
		{"", 0, "", ""},
		{"abc", 3, "abc", "abc"},
		{"abc", 2, "ab…", "ab"},
		{"€", 2, "…", ""},
		{"a€b", 3, "a…", "a"},
		{"a€b", 4, "a€…", "a€"},
		{"a\xffb", 9, "a\xffb", "ab"},
		{"a\xffbc", 3, "a\xffb…", "ab"},
		{"ab\x80", 2, "a…", "ab"},
	} {
		if got := CutText(c.text, c.limit, "…"); got != c.marked {
			t.Errorf("CutText(%q, %d) = %q, want %q", c.text, c.limit, got, c.marked)
		}
		if got := CutToValidUTF8(c.text, c.limit); got != c.valid {
			t.Errorf("CutToValidUTF8(%q, %d) = %q, want %q", c.text, c.limit, got, c.valid)
		}
	}
}

func TestShorten(t *testing.T) {
	const text = "the disk is full; run journalctl --vacuum-size=1G"
	for limit, want := range map[int]string{len(text): text, 36: "the disk is full; …", 16: "the disk is …", 6: "th …", 3: ""} {
		if got := Shorten(text, limit); got != want {
			t.Errorf("limit %d: %q, want %q", limit, got, want)
		}
	}
}

func FuzzShorten(f *testing.F) {
	f.Add("äöü; äöü äöü", uint8(9))
	f.Fuzz(func(t *testing.T, text string, limit uint8) {
		got := Shorten(text, int(limit))
		if len(got) > int(limit) || utf8.ValidString(text) && !utf8.ValidString(got) || Shorten(got, int(limit)) != got {
			t.Errorf("%q", got)
		}
	})
}
