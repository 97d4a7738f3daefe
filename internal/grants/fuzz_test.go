package grants_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

//testsum:norace the package starts no goroutines

// FuzzParse: whatever is accepted can be used in paths, commands and the state, and errors are
// plain text that begins with the path.
func FuzzParse(f *testing.F) {
	f.Add(example)
	f.Add(extendedExample)
	f.Add("[authority.a]\ngrant.x = {to = [\"node:A.\"], certificate = \"a\", names = [\"*.B.example\"], lifetime = \"1h\"}")
	f.Add("[grant.\"../x\"]\nto = [\"all\"]\nfile = \"a\\nb\"")
	f.Add("[[grant]]\n[grant.x.y]")
	f.Add("[0.\"\\\x00")
	f.Add("[yrant.\"\\t=\\t.!.x\"]")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := grants.Parse("f.toml", text)
		if err != nil {
			if m := err.Error(); !strings.HasPrefix(m, "f.toml:") || strings.ContainsFunc(m, unicode.IsControl) {
				t.Fatalf("error %q", m)
			}
			return
		}
		if err := c.Check(); err != nil {
			t.Fatalf("accepted, and not valid: %v", err)
		}
		for _, g := range c.Grants {
			if strings.ContainsAny(g.Name+g.Secret+g.File+g.Group, "/\x00\n ") || strings.Contains(g.Name, "..") || strings.HasPrefix(g.Unit(), "-") || strings.ContainsAny(g.Unit(), "/ \n*") {
				t.Fatalf("dangerous: %+v", g)
			}
			if g.IsForPeople() && (len(g.ListPeople()) != len(g.To) || !reflect.DeepEqual(g.Certificate.Use, []string{grants.UseClient}) || len(g.Certificate.Names) > 0) {
				t.Fatalf("people get more than a client's certificate: %+v", g)
			}
		}
		b, err := json.Marshal(c)
		var back grants.Config
		if err != nil || json.Unmarshal(b, &back) != nil || !reflect.DeepEqual(*c, back) {
			t.Fatalf("%s does not survive: %v", b, err)
		}
		if unknown := c.Qualify(func(ref string) (cluster.Name, bool) { return cluster.Name(ref), true }); len(unknown) > 0 || !reflect.DeepEqual(*c, back) {
			t.Fatalf("full names change: %q", unknown)
		}
	})
}

// FuzzRender: only the templates are replaced.
func FuzzRender(f *testing.F) {
	f.Add("server {name} { listen {addresses}; }", "node1.lab")
	f.Add("{{name}}{addresses", "a")
	f.Fuzz(func(t *testing.T, text, name string) {
		parsed, err := cluster.ParseName(name)
		if err != nil || grants.HasVariable(text) {
			return
		}
		l := listOf(parsed)
		parts := strings.Split(text, grants.TemplateName)
		for i, p := range parts {
			parts[i] = strings.Join(strings.Split(p, grants.TemplateAddresses), "10.0.0.1 fd00::1")
		}
		if got, want := new(grants.Item).Render(text, l), strings.Join(parts, string(parsed)); got != want {
			t.Fatalf("%q: got %q, want %q", text, got, want)
		}
	})
}
