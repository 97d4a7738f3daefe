package safetext

import (
	"testing"
	"unicode/utf8"
)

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
