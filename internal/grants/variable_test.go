package grants_test

import (
	"reflect"
	"testing"

	"rolekey/internal/grants"
)

func TestVariablesInFilesAreKept(t *testing.T) {
	for text, want := range map[string]string{
		"rm -r /srv/${name}/ # {name}":            "rm -r /srv/${name}/ # db1.lab",
		"${addresses} ${short_name} {short_name}": "${addresses} ${short_name} db1",
		"$${name} $ {name} ${name}{name} $":       "$${name} $ db1.lab ${name}db1.lab $",
		"${x:-{name}}":                            "${x:-db1.lab}",
	} {
		if got := (&grants.Item{ShortName: true}).Render(text, listOf("db1.lab")); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// TestVariablesInSubjects: a grant that was stored at a lower feature level keeps its subject.
func TestVariablesInSubjects(t *testing.T) {
	c := parseItem(t, "common_name = '${name}:{name}'\norganizations = ['${short_name}']").Certificate
	want := grants.Subject{CommonName: "${name}:db1.lab", Organizations: []string{"${short_name}"}}
	if got := c.ResolveSubject("db1.lab"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	c.KeepsVariables = false
	want = grants.Subject{CommonName: "$db1.lab:db1.lab", Organizations: []string{"$db1"}}
	if got := c.ResolveSubject("db1.lab"); !reflect.DeepEqual(got, want) {
		t.Errorf("stored at a lower level: got %q, want %q", got, want)
	}

	if parseItem(t, "common_name = '{name}'").Certificate.KeepsVariables {
		t.Error("a subject without a variable needs a higher feature level")
	}
}
