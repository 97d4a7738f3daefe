package pendingtest

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckIdle(t *testing.T) {
	member := func(name, hash, work string) string {
		return fmt.Sprintf(`{"state": "member", "name": %q, "master": "a", "hash": %q, "pending": [%s]}`, name, hash, work)
	}
	a, b := member("a", "1", ""), member("b", "1", "")
	for name, c := range map[string]struct {
		answers []string // of two nodes, and of the master again
		want    string
	}{
		"idle":                      {[]string{a, b, a}, ""},
		"a machine in no cluster":   {[]string{a, `{"state": "none"}`, a}, ""},
		"work that fails":           {[]string{a, member("b", "1", `{"work": "ssh-files", "problem": "read-only"}`)}, "b has pending work: ssh-files: read-only"},
		"two maps":                  {[]string{a, member("b", "2", "")}, "b holds map 2"},
		"work passed to the master": {[]string{a, b, member("a", "1", `{"work": "job"}`)}, "a has pending work: job"},
		"no master":                 {[]string{`{}`, b}, "is not among the nodes"},
	} {
		t.Run(name, func(t *testing.T) {
			asked := 0
			err := CheckIdle([]int{1, 2}, func(int) (string, error) { asked++; return c.answers[asked-1], nil })
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}
