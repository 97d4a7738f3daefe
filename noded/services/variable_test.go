package services

import (
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// TestExpandedVariableIsMended: a file that an earlier release has rendered is rendered again, once, if
// that release may have expanded a variable in it.
func TestExpandedVariableIsMended(t *testing.T) {
	for _, c := range []struct {
		stored, onDisk, want string
		isFetched            bool
	}{
		{"cd /srv/${name}", "cd /srv/$db1.example", "cd /srv/${name}", true},
		{"echo $db1", "echo $db1", "echo $db1", true},
		{"echo $HOME {name}", "echo $HOME db1.example", "echo $HOME db1.example", false},
	} {
		i := &grants.Item{Name: "tool", File: "script", Value: cluster.DigestOf([]byte(c.stored))}
		k := &known{List: *newWorld(t).list()}
		k.List.Items = []*grants.Item{i}
		have := held{files: map[string][]byte{"script": []byte(c.onDisk)}, made: k.madeOf(i)}
		have.made.Sum = cluster.DigestOf([]byte(c.onDisk))
		planWith := func(values map[cluster.Digest][]byte) *plan {
			p := newPlan()
			p.value(k, i, have, values)
			return p
		}

		if got := len(planWith(nil).absent) > 0; got != c.isFetched {
			t.Errorf("%q: fetched again: %t, want %t", c.stored, got, c.isFetched)
		}

		p := planWith(map[cluster.Digest][]byte{i.Value: []byte(c.stored)})
		have.made = p.right["tool"]
		if len(p.values) > 0 {
			have = held{files: p.values[0].files, made: p.values[0].made}
		}
		if got := string(have.files["script"]); got != c.want || len(planWith(nil).absent) > 0 {
			t.Errorf("%q: got %q, want %q, and no further request", c.stored, got, c.want)
		}
	}
}
