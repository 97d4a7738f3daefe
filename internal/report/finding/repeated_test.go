package finding

import (
	"slices"
	"testing"
)

func TestOneCureIsShownOnce(t *testing.T) {
	a, b, c := RunInCluster("a"), RunInCluster("b"), RunInCluster("c")
	var list List
	for _, remedies := range [][]Remedy{{a, b, c}, {a, b}, {a, b}, {a, c}} {
		list = append(list, Finding{Remedies: remedies})
	}
	var got []string
	paragraphs := list.ListParagraphs()
	OmitRepeatedRemedies(paragraphs)
	for _, f := range paragraphs {
		got = append(got, f.Remedies[0].Command)
	}
	if want := []string{"a", "", "", "a"}; !slices.Equal(got, want) {
		t.Errorf("the first commands are %q, want %q", got, want)
	}
	if list[1].Remedies[0] != a {
		t.Errorf("the list has changed: %+v", list)
	}
}
