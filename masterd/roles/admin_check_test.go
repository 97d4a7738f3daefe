package roles_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/input/teamfile"
	"rolekey/masterd/roles"
)

func TestCheckTeamNumbersItemsOfLongScopes(t *testing.T) {
	const table = "[admin.a]\nssh_keys = ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB']\n"
	nodes := strings.Repeat("'node:n1', 'node:n2',", 1200)
	for _, c := range []struct{ on, want string }{
		{nodes + "'x'," + nodes, "admin.a.on[2401]: "},
		{"'all'," + nodes, "admin.a.on[2]: "},
		{strings.Repeat("'tag:a',", 200) + "'x', 'y'", "admin.a.on[201]: "},
		{nodes + strings.Repeat("'tag:a',", 300) + "'x'", "admin.a.on: "},
	} {
		f, err := teamfile.Parse("f", []byte(table+"on = ["+c.on+"]\n"))
		if err != nil {
			t.Fatal(err)
		}
		if err := roles.CheckTeam(f.People, time.Now()); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("got %v, want an error that begins with %q", err, c.want)
		}
	}
}

func TestCheckTeamStopsAfterManyRefusedItems(t *testing.T) {
	var people []teamfile.Person
	for _, name := range []string{"a", "b", "c"} {
		people = append(people, teamfile.Person{Name: name, On: slices.Repeat([]string{"x"}, 20000)})
	}
	if err := roles.CheckTeam(people, time.Now()); err == nil || !strings.Contains(err.Error(), "The tables of 2 people") {
		t.Errorf("got %v, want the errors of two people", err)
	}
}
