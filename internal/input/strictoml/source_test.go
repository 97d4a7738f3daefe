package strictoml

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"
)

// repeatNumbered formats the numbers from 0 to n-1, and joins the results.
func repeatNumbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

// TestLimitsAreCheckedBeforeParsing: each text begins with a syntax error, which the parser would report
// if it ran first.
func TestLimitsAreCheckedBeforeParsing(t *testing.T) {
	const entries = "more than 65536 keys, tables, lists and unquoted list items"
	const keyBytes = "the keys, with the names of their tables, have more than 2097152 bytes"
	long := strings.Repeat("k", 1<<20)

	for name, c := range map[string]struct{ text, want string }{
		"tables":            {repeatNumbered("[t%d]\n", maxEntries+1), "f:65539: " + entries},
		"keys":              {repeatNumbered("k%d = 1\n", maxEntries+1), "f:65539: " + entries},
		"dotted keys":       {repeatNumbered("k%d.a = 1\n", maxEntries), "f:32771: " + entries},
		"numbers":           {"a = [" + strings.Repeat("1,\n", maxEntries), "f:65538: " + entries},
		"inline tables":     {"a = [" + strings.Repeat("{},", maxEntries), "f:3: " + entries},
		"lists":             {"a = [" + strings.Repeat("[],", maxEntries), "f:3: " + entries},
		"one list":          {"a = [" + strings.Repeat("'',", maxItems+1), "f:3: a list of more than 65536 items"},
		"strings":           {strings.Repeat("a = ["+strings.Repeat("'',", 50000)+"]\n", 23), "f:25: more than 1100000 texts in quotes"},
		"long table name":   {"[" + long + "]\na = 1\n", "f:4: " + keyBytes},
		"long inline table": {long + " = {a = 1}", "f:3: " + keyBytes},
		"long dotted key":   {long + ".a.b = 1", "f:3: " + keyBytes},
		"long number":       {"a = " + strings.Repeat("1", maxValue+1), "f:3: a key or value of more than 2097152 bytes"},
		"long string":       {"a = '" + long + long + "'", "f:3: a key or value of more than 2097152 bytes"},
		"lines in a string": {"a = '''" + strings.Repeat("\n", maxLines), "f:1100002: more than 1100000 lines, apart from comments and empty lines"},
	} {
		if _, err := Parse("f", "?\n# comment\n"+c.text); err == nil || err.Error() != c.want {
			t.Errorf("%s: got %.200v, want %s", name, err, c.want)
		}
	}
}

// TestDensestGrantsFileIsWithinLimits uses the form with the most entries for its size.
func TestDensestGrantsFileIsWithinLimits(t *testing.T) {
	text := repeatNumbered("grant.%x.to=['*']\n", MaxFile/len("grant.1000.to=['*']\n"))
	if _, err := Parse("f", text); err != nil {
		t.Error(err)
	}
}

// TestEmptyLinesCostNoMemory: the parser allocates 16 bytes for each line when it reports an error.
func TestEmptyLinesCostNoMemory(t *testing.T) {
	const lines = 2 << 20
	text := []byte(strings.Repeat("\n", lines) + "a = = 1\n")

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := ParseDecoded("f", text, maxEntries)
	runtime.ReadMemStats(&after)

	if want := fmt.Sprintf("f:%d: ", lines+1); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want an error that begins with %q", err, want)
	}
	if got := after.TotalAlloc - before.TotalAlloc; got > 3*lines {
		t.Errorf("allocated %d bytes, want at most %d", got, 3*lines)
	}
}

func TestErrorsCountOmittedLines(t *testing.T) {
	const start = "# one\n\ns = '''\n\n# five\n'''\n  # seven\n"
	for text, want := range map[string]string{
		"x = 1":                 `f:8: unknown key "x"`,
		"t = {\n\n x = 1}":      `f:10: unknown key "t.x"`,
		"\nn = 'a'":             "f: line 9 ",
		"l = [\n'a'\n\n#\n'b']": "f:9: l: a comma is missing",
		"\n# \x01\n":            "f:9: ",
		"\n# \xfc\n":            "f:9: " + notUTF8,
		"\n\n<<<<<<< HEAD\n":    "f:10: this line marks a merge conflict",
	} {
		var into struct {
			S string
			N int
			L []string
			T struct{}
		}
		if err := Decode("f", start+text, &into); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// FuzzSource: leaving out lines changes neither whether a text is valid nor its values, and every key
// of a valid text has its position.
func FuzzSource(f *testing.F) {
	for _, text := range []string{
		"a = \"\"\"\n\n# x\n\\\n\n\"\"\"\"\n\n# y\nb = '''\n#\n\n'''''\n\n", "a = \"\\\"'''\"\n\n#'''\n[[b . 'c=']] # =\n\nd = {e = [{f = 1}]}",
		"a = [\n\n# [\n[1],\n[2]]\n\t\n[c]", "#\x7f", "a = \"\"\"\\\"\"\"\n\n\"\"\"", "a =\n\n1", "a = ''\n\n''=\"\"",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := newSource("f", []byte(text), maxEntries)
		if err != nil || strings.ContainsAny(text, "\r\ufeff") || strings.Contains(text, "nan") {
			return
		}

		var got, want map[string]any
		meta, gotErr := toml.Decode(s.text, &got)
		_, wantErr := toml.Decode(text+"\n", &want)
		if (gotErr == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, %v, want %v, %v", got, gotErr, want, wantErr)
		}
		if gotErr != nil {
			_ = s.explainSyntax(gotErr) // must not panic
		} else if len(s.keys) != len(meta.Keys()) {
			t.Errorf("got %d positions for the keys %q", len(s.keys), meta.Keys())
		}
	})
}
