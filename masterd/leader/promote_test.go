package leader

import (
	"testing"

	"rolekey/cluster"
)

func TestElectGanetiMaster(t *testing.T) {
	type answers = map[cluster.Name]cluster.Name
	for name, c := range map[string]struct {
		answers answers
		want    cluster.Name
	}{
		"a majority":                {answers{"self": "a", "a": "a", "b": ""}, "a"},
		"a deposed master dissents": {answers{"self": "a", "a": "a", "b": "b"}, "a"},
		"this machine is new":       {answers{"self": "", "a": "a", "b": "a"}, "a"},
		"this machine dissents":     {answers{"self": "self", "a": "a", "b": "a"}, ""},
		"half of the nodes":         {answers{"self": "a", "a": "a", "b": "", "c": ""}, ""},
		"only the node itself":      {answers{"a": "a"}, ""},
		"nobody answers":            {answers{"self": "", "a": ""}, ""},
	} {
		if got := electGanetiMaster(c.answers, "self"); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
