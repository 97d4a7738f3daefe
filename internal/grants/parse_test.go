package grants_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"rolekey/internal/grants"
)

const example = `# who gets what
[authority.services]            # a self-signed CA
[grant.postgres]
to = ["tag:db"]                 # all, role:candidate, role:regular, tag:…, node:…
certificate = "services"
use = ["server", "client"]
names = ["{name}", "{addresses}", "DB.example.com", "*.example.com"]
lifetime = "12h"
group = "postgres"
reload = "postgresql@15-main.service"
[grant.app-token]
to = ["node:Web1.", "all", "all"]
secret = "app-token"
group = "app"
[grant.allowed-hosts]
to = ["all"]
file = "allowed-hosts"
[grant.web]
to = ["role:regular"]
certificate = "services"
pkcs12 = true
`

func TestParse(t *testing.T) {
	want := &grants.Config{
		Authorities: []string{"services"},
		Grants: []grants.Grant{
			{Name: "allowed-hosts", To: []string{"all"}, File: "allowed-hosts"},
			{Name: "app-token", To: []string{"all", "node:web1"}, Secret: "app-token", Group: "app"},
			{
				Name: "postgres", To: []string{"tag:db"}, Group: "postgres", Reload: "postgresql@15-main.service",
				Certificate: &grants.Certificate{
					Authority: "services", Use: []string{"client", "server"}, Seconds: 12 * 3600,
					Names: []string{"{name}", "{addresses}", "db.example.com", "*.example.com"},
				},
			},
			{
				Name: "web", To: []string{"role:regular"},
				Certificate: &grants.Certificate{
					Authority: "services", Use: []string{"client", "server"}, Seconds: 30 * 24 * 3600, PKCS12: true,
					Names: []string{"{name}", "{addresses}"},
				},
			},
		},
	}
	for name, text := range map[string]string{"plain": example, "Windows": "\ufeff" + strings.ReplaceAll(example, "\n", "\r\n")} {
		got, err := grants.Parse("f", text)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !reflect.DeepEqual(got, want) {
			a, _ := json.Marshal(got)
			b, _ := json.Marshal(want)
			t.Errorf("%s: got\n%s, want\n%s", name, a, b)
		}
	}
	if c, err := grants.Parse("f", "# nothing\n"); err != nil || len(c.Grants)+len(c.Authorities) > 0 {
		t.Errorf("an empty file: %v, %v", c, err)
	}
}

// TestParseMistakes: every mistake is reported with its line, its key and a hint.
func TestParseMistakes(t *testing.T) {
	const head = "[authority.services]\n[grant.x]\nto = [\"all\"]\n" // the next line is 4
	for name, c := range map[string]struct{ text, want string }{
		"plural":                {"[grants.x]\nto = [\"all\"]", "f:1: grants.x: did you mean grant.x?"},
		"top level":             {"to = [\"all\"]", "f:1: to: want tables [authority.NAME] and [grant.NAME]"},
		"list of tables":        {"[[grant.x]]\nto = [\"all\"]", "f:1: grant.x: want a table: [grant.NAME]"},
		"grant without name":    {"[grant]\nto = [\"all\"]", "f:2: grant.to: want a table: [grant.NAME]"},
		"authority":             {"[authority.a]\nlifetime = \"1d\"", "f:2: authority.a.lifetime: unknown key; an authority has only the key renew"},
		"unknown key":           {head + "secrte = \"a\"", "f:4: grant.x.secrte: unknown key; did you mean secret?"},
		"upper case":            {head + "Secret = \"a\"", "f:4: grant.x.Secret: unknown key; did you mean secret?"},
		"same key twice":        {head + "to = [\"all\"]", `f:4: "to" is set twice in one table: keep one, or add the table header that is missing above this line`},
		"below a key":           {head + "secret = {a = 1}", "f:4: grant.x.secret: want a text in quotes: \"…\""},
		"text for list":         {"[grant.x]\nto = \"all\"", "f:2: grant.x.to: want a list of quoted strings: [\"…\"]"},
		"list with a number":    {"[grant.x]\nto = [\"all\", 1]", "f:2: grant.x.to: want a list of quoted strings: [\"…\"]"},
		"empty text":            {head + "secret = \"\"", "f:4: grant.x.secret: want a text in quotes: \"…\""},
		"no selector":           {"[grant.x]\nsecret = \"a\"", "f:1: grant.x.to: want 1 to 64 selectors, such as to = [\"tag:db\"]"},
		"no content":            {head, "f:2: grant.x: say what the nodes get: certificate, trust, secret or file"},
		"two contents":          {head + "secret = \"a\"\ncertificate = \"services\"", "f:4: grant.x.secret: the grant has a certificate already: make another grant for the secret"},
		"needless key":          {head + "secret = \"a\"\nnames = [\"a.b\"]", "f:5: grant.x.names: this key needs a certificate"},
		"authority misspelt":    {head + "certificate = \"service\"", "f:4: grant.x.certificate: there is no authority \"service\"; did you mean services?"},
		"no authority":          {"[grant.x]\nto = [\"all\"]\ncertificate = \"ca\"", "f:3: grant.x.certificate: there is no authority \"ca\": add the line [authority.ca]"},
		"template":              {head + "certificate = \"services\"\nnames = [\"{nmae}\"]", "f:5: grant.x.names: unknown template \"{nmae}\"; did you mean {name}?"},
		"template inside":       {head + "certificate = \"services\"\nnames = [\"db.{nmae}\"]", "f:5: grant.x.names: unknown template \"{nmae}\" in \"db.{nmae}\"; did you mean {name}?"},
		"newline in a name":     {head + "certificate = \"services\"\nnames = [\"a\\nb\"]", "f:5: grant.x.names: host name \"a\\nb\": character '\\n' is not allowed: use letters from a to z, digits, hyphens and dots"},
		"lifetime":              {head + "certificate = \"services\"\nlifetime = \"30 days\"", "f:5: grant.x.lifetime: \"30 days\": want a duration such as 12h, 30d or 4w"},
		"endless lifetime":      {head + "certificate = \"services\"\nlifetime = \"213504d\"", "f:5: grant.x.lifetime: \"213504d\": want a duration such as 12h, 30d or 4w"},
		"dots in a name":        {"[grant.www.example.com]\nto = [\"all\"]", "f:1: grant.www.example.com: a name with dots needs quotes: [grant.\"www.example.com\"]"},
		"dots in an authority":  {"[authority.example.com]", "f:1: authority.example.com: a name with dots needs quotes: [authority.\"example.com\"]"},
		"templates of a secret": {head + "secret = \"s\"\ntemplates = false", "f:5: grant.x.templates: this key needs a file"},
		"long lifetime":         {head + "certificate = \"services\"\nlifetime = \"3650d\"", "f:5: grant.x.lifetime: want 1h to 366d"},
		"use":                   {head + "certificate = \"services\"\nuse = [\"sever\"]", "f:5: grant.x.use: unknown use \"sever\"; did you mean server?"},
		"pkcs12":                {head + "certificate = \"services\"\npkcs12 = \"true\"", "f:5: grant.x.pkcs12: want true or false, without quotes"},
		"path":                  {"[grant.\"../x\"]\nto = [\"all\"]", "f:1: grant.\"../x\": name \"../x\": character \"/\" is not allowed: use letters from a to z, digits, and - _ . inside"},
		"newline":               {"[grant.\"a\\nb\"]\nto = [\"all\"]", "f:1: grant.\"a\\nb\": name \"a\\nb\": character \"\\n\" is not allowed: use letters from a to z, digits, and - _ . inside"},
		"group":                 {head + "secret = \"a\"\ngroup = \"-x\"", "f:5: grant.x.group: group \"-x\": want the name of a group, which begins with a letter or _"},
		"unit":                  {head + "secret = \"a\"\nreload = \"nginx\"", "f:5: grant.x.reload: unit \"nginx\": only services can be reloaded or restarted; did you mean nginx.service?"},
		"syntax":                {"[grant.x\n", "f:1: the line is neither a table header nor KEY = VALUE"},
		"not UTF-8":             {"# \xff\xff", "f:1: the line is not UTF-8 text: save the file as UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := grants.Parse("f", c.text); err == nil || err.Error() != c.want {
				t.Errorf("got  %v\nwant %s", err, c.want)
			}
		})
	}
}

func TestLifetimes(t *testing.T) {
	for text, want := range map[string]int64{"12h": 12 * 3600, "4w": 28 * 86400, "1y": 365 * 86400, "1d12h": 36 * 3600} {
		c, err := grants.Parse("f", "[authority.a]\n[grant.x]\nto = ['all']\ncertificate = 'a'\nlifetime = '"+text+"'")
		if err != nil || c.Grants[0].Certificate.Seconds != want {
			t.Errorf("%s: %+v, %v", text, c, err)
		}
	}
}
