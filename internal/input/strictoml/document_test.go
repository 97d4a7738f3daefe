package strictoml

import (
	"slices"
	"strings"
	"testing"
)

const document = "\ufeff# a comment\r\n[a.b]\r\nc = [\r\n  1,\r\n]\r\nd = {e = 2}\r\n\r\na.x = 1\r\n[[list]]\r\nf = 1\r\n[\"q.r\"]\r\n[t]\nu.v = 1\n"

func TestDocument(t *testing.T) {
	d, err := Parse("f", document)
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]int{
		"a": 2, "a b": 2, "a b c": 3, "a b d": 6, "a b d e": 6, "a b a x": 8, "list": 9, "q.r": 11, "t u": 13, "t u v": 13, "x": 0, "a c": 0,
	} {
		if got := d.Line(strings.Fields(key)...); got != want {
			t.Errorf("line of %q: got %d, want %d", key, got, want)
		}
	}
	if got := d.Value("a", "b", "d", "e"); got != int64(2) {
		t.Errorf("got %v", got)
	}
	if got := d.Value("a", "b", "c", "x"); got != nil {
		t.Errorf("below a list: got %v", got)
	}
	if !slices.Equal(d.Keys[0], []string{"a", "b"}) {
		t.Errorf("the first key is %q", d.Keys[0])
	}
	if _, err := Parse("f", "a = 1\nb = = 2\n"); err == nil || !strings.HasPrefix(err.Error(), "f:2:") {
		t.Errorf("got %v, want an error at line 2", err)
	}
}

func FuzzDocument(f *testing.F) {
	f.Add(document)
	f.Add("\"\" = 1\n[[x.y]]\nz = {}\n[[x.y]]\nz = {}\nw = 1979-05-27")
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Parse("f", text)
		if err != nil {
			return
		}
		for _, k := range d.Keys {
			if line := d.Line(k...); line < 0 || line > strings.Count(text, "\n")+strings.Count(text, "\r")+1 {
				t.Fatalf("%q: line %d", k, line)
			}
		}
	})
}
