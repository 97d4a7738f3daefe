package safetext

import "testing"

func TestJoinedForms(t *testing.T) {
	names := []string{"a", "%d", "c"}
	for _, c := range [][2]string{
		{JoinNames(names[:0], 2), ""},
		{JoinNames(names[:1], 2), "a"},
		{JoinNames(names, 2), "a, %d and 1 more"},
		{JoinNames(names, 3), "a, %d, c"},
		{JoinItems(names, 2, "; "), "a; %d; and 1 more"},
		{JoinWithCount(names, 1, ", ", ", %d more nodes"), "a, 2 more nodes"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}
