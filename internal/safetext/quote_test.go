package safetext

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
)

func TestQuotedForms(t *testing.T) {
	for _, c := range [][2]string{
		{QuoteWord(""), `''`},
		{QuoteWord("azAZ09/._+:,@%=-"), `azAZ09/._+:,@%=-`},
		{QuoteWord("ä"), `'ä'`},
		{QuoteWord("it's"), `'it'\''s'`},
		{QuoteUnlessPlain("a/b", "/"), `a/b`},
		{QuoteUnlessPlain("a+b", "/"), `'a+b'`},
		{QuoteWordAlways("a"), `'a'`},
	} {
		if c[0] != c[1] {
			t.Errorf("got %s, want %s", c[0], c[1])
		}
	}
}

// makeWords returns every byte except NUL, and random sequences of shell syntax.
func makeWords() (words []string) {
	for b := 1; b < 256; b++ {
		words = append(words, string([]byte{byte(b)}))
	}
	parts := append(strings.Split("'\"\\`$(){}[]*?~#!&|; \t\n=%+:,@-._Qä", ""), "\xff", "$PWD", "$(echo Q)", `'\''`)
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var word strings.Builder
		for range random.IntN(8) {
			word.WriteString(parts[random.IntN(len(parts))])
		}
		words = append(words, word.String())
	}
	return words
}

func TestShellReadsQuotedWords(t *testing.T) {
	words := makeWords()
	for name, quote := range map[string]func(string) string{"QuoteWord": QuoteWord, "QuoteWordAlways": QuoteWordAlways} {
		command := []string{`printf '%s\000'`}
		for _, word := range words {
			command = append(command, quote(word))
		}
		sh := exec.CommandContext(t.Context(), "sh")
		sh.Dir, sh.Env, sh.Stdin = t.TempDir(), []string{"LC_ALL=C"}, strings.NewReader(strings.Join(command, " "))
		out, err := sh.Output()
		got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		if err != nil || len(got) != len(words) {
			t.Fatalf("%s: sh read %d of %d words: %v", name, len(got), len(words), err)
		}
		for i, word := range words {
			if got[i] != word {
				t.Errorf("%s: sh read %q as %q", name, word, got[i])
			}
		}
	}
}
