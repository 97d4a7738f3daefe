package core

import (
	"strings"
	"testing"
)

func FuzzQuoted(f *testing.F) {
	for _, s := range []string{"", "a b", "it's", "$(reboot)", "a\nb", `\'`, "-n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if strings.ContainsRune(s, 0) {
			return
		}
		q := QuoteWord(s)
		if !strings.HasPrefix(q, "'") || !strings.HasSuffix(q, "'") || strings.ReplaceAll(strings.ReplaceAll(q[1:len(q)-1], `'\''`, "\x00"), "\x00", "'") != s ||
			strings.Contains(strings.ReplaceAll(q[1:len(q)-1], `'\''`, ""), "'") {
			t.Errorf("%q becomes %q", s, q)
		}
	})
}
