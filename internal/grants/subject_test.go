package grants_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

const extendedExample = `[authority.kube]
renew = "manual"
[grant.admins]
to = ["admin:bob", "admin:Alice@example.com"]
certificate = "kube"
organizations = ["ops"]
[grant.kubelet]
to = ["all"]
certificate = "kube"
names = ["ETCD.{name}.", "*.{short_name}.svc"]
common_name = "system:node:{short_name}"
organizations = ["system:nodes", "a {name}", "system:nodes"]
restart = "kubelet.service"
[grant.motd]
to = ["all"]
file = "motd"
templates = true
[grant.roots]
to = ["all"]
trust = "kube"
`

func mustParse(t *testing.T, text string) *grants.Config {
	t.Helper()
	c, err := grants.Parse("f", text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestParseExtended(t *testing.T) {
	all := []string{"all"}
	want := &grants.Config{Authorities: []string{"kube"}, Renew: map[string]grants.RenewMode{"kube": grants.RenewManual}, Grants: []grants.Grant{
		{Name: "admins", To: []string{"admin:Alice@example.com", "admin:bob"}, Certificate: &grants.Certificate{
			Authority: "kube", Use: []string{"client"}, Seconds: 3600, CommonName: "{name}", Organizations: []string{"ops"},
		}},
		{Name: "kubelet", To: all, Restart: "kubelet.service", Certificate: &grants.Certificate{
			Authority: "kube", Use: []string{"client", "server"}, Seconds: 30 * 24 * 3600, Names: []string{"etcd.{name}", "*.{short_name}.svc"},
			CommonName: "system:node:{short_name}", Organizations: []string{"a {name}", "system:nodes"},
		}},
		{Name: "motd", To: all, File: "motd", ShortName: true},
		{Name: "roots", To: all, Trust: "kube"},
	}}
	if got := mustParse(t, extendedExample); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

// The next line after each of these is 5.
const (
	forNodes  = "[authority.ca]\n[grant.x]\nto = ['all']\ncertificate = 'ca'\n"
	forPeople = "[authority.ca]\n[grant.x]\nto = ['admin:alice']\ncertificate = 'ca'\n"
	forTrust  = "[authority.ca]\n[grant.x]\nto = ['all']\ntrust = 'ca'\n"
)

func TestParseExtendedMistakes(t *testing.T) {
	const notForPeople = ": this key is for nodes, and the grant is for people"
	long := strings.Repeat("x", 60)
	for text, want := range map[string]string{
		"[authority.ca]\nrenew = 'manuel'":                       `f:2: authority.ca.renew: unknown value "manuel"; did you mean manual?`,
		"[authority.ca]\nrenew = ''":                             `f:2: authority.ca.renew: unknown value ""; want one of automatic, manual`,
		"[authority.ca]\nrenew = true":                           `f:2: authority.ca.renew: want "automatic" or "manual"`,
		"[authority.ca]\nrenew = {a = 1}":                        `f:2: authority.ca.renew: want "automatic" or "manual"`,
		forNodes + "restart = 'a'":                               `f:5: grant.x.restart: unit "a": only services`,
		forNodes + "restart = 'a.service'\nreload = 'a.service'": `f:5: grant.x.restart: the grant has reload already`,
		forNodes + "trust = 'ca'":                                `f:5: grant.x.trust: a certificate comes with the roots`,
		forNodes + "names = ['a.{addresses}']":                   `f:5: grant.x.names: {addresses} is possible only as a whole element of names`,
		forNodes + "names = ['{adresses}']":                      `f:5: grant.x.names: unknown template "{adresses}"; did you mean {addresses}?`,
		forNodes + "names = ['a.{name']":                         `f:5: grant.x.names: unknown template "{name" in "a.{name"; did you mean {name}?`,
		forNodes + "names = ['a.{NAME}']":                        `f:5: grant.x.names: unknown template "{NAME}"`,
		forNodes + "names = ['system:{name}']":                   `f:5: grant.x.names: "system:{name}", for a node named n: host name "system:n": character ':'`,
		forNodes + "common_name = '{shortname}'":                 `f:5: grant.x.common_name: unknown template "{shortname}"; did you mean {short_name}?`,
		forNodes + "common_name = '{addresses}'":                 `f:5: grant.x.common_name: {addresses} is possible only`,
		forNodes + "common_name = '12345" + long + "'":           `f:5: grant.x.common_name: "12345` + long + `" has 65 characters, the limit is 64`,
		forNodes + "common_name = '1234" + long + "{name}'":      `f:5: grant.x.common_name: "1234` + long + `{name}" has more than 64 characters with every name`,
		forNodes + `common_name = "a\u0000b"`:                    `f:5: grant.x.common_name: "a\x00b" has a character that is not printable`,
		forNodes + "common_name = 'a '":                          `f:5: grant.x.common_name: "a " begins or ends with a space`,
		forNodes + "organizations = 'a'":                         `f:5: grant.x.organizations: want a list of quoted strings`,
		forNodes + "organizations = ['']":                        `f:5: grant.x.organizations: it is empty`,
		forNodes + "lifetime = '5m'":                             `f:5: grant.x.lifetime: want 1h to 366d`,
		forTrust + "secret = 'a'":                                `f:5: grant.x.secret: the grant has a trust already`,
		forTrust + "common_name = 'a'":                           `f:5: grant.x.common_name: this key needs a certificate`,
		"[grant.x]\nto = ['all']\ntrust = 'ca'":                  `f:3: grant.x.trust: there is no authority "ca": add the line [authority.ca]`,
		"[grant.x]\nto = ['admin:a', 'all']":                     `f:2: grant.x.to: a grant is for people or for nodes: make another grant for all`,
		"[grant.x]\nto = ['admin:a b']":                          `f:2: grant.x.to: person "a b": want 1 to 64`,
		"[grant.x]\nto = ['user:alice']":                         `f:2: grant.x.to: unknown selector "user:alice"; did you mean admin:alice?`,
		"[grant.x]\nto = ['admin:a']":                            `f:1: grant.x: people get only certificates`,
		"[grant.x]\nto = ['admin:a']\nsecret = 's'":              `f:3: grant.x.secret: people get only certificates`,
		"[grant.x]\nto = ['admin:a']\ntrust = 's'":               `f:3: grant.x.trust: people get only certificates`,
		forPeople + "use = ['client', 'server']":                 `f:5: grant.x.use: people get only client certificates`,
		forPeople + "group = 'a'":                                "f:5: grant.x.group" + notForPeople,
		forPeople + "reload = 'a.service'":                       "f:5: grant.x.reload" + notForPeople,
		forPeople + "restart = 'a.service'":                      "f:5: grant.x.restart" + notForPeople,
		forPeople + "names = ['a.b']":                            "f:5: grant.x.names" + notForPeople,
		forPeople + "pkcs12 = true":                              "f:5: grant.x.pkcs12" + notForPeople,
		forPeople + "lifetime = '59s'":                           `f:5: grant.x.lifetime: want 1m to 366d`,
		forPeople + "common_name = '{short_name}'":               `f:5: grant.x.common_name: only nodes have a {short_name}`,
		forPeople + "organizations = ['" + long + "{name}']":     `f:5: grant.x.organizations: for alice, "` + long + `alice" has 65 characters`,
	} {
		if _, err := grants.Parse("f", text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s\ngot  %v\nwant %s", text, err, want)
		}
	}
}

// TestIsExtended: each key that release 0.2.0 does not know counts by itself, and no other does.
func TestIsExtended(t *testing.T) {
	const file = "[grant.x]\nto = ['all']\nfile = 'f'\n"
	for text, want := range map[string]bool{
		example: false, forNodes: false, file: false,
		forTrust: true, forPeople + "lifetime = '5m'": true, "[authority.a]\nrenew = 'automatic'": true,
		file + "templates = true": true, file + "templates = false": true, file + "restart = 'a.service'": true,
		forNodes + "common_name = 'a'": true, forNodes + "organizations = ['a']": true,
		forNodes + "names = ['a.{name}']": true, forNodes + "names = ['{short_name}']": true,
	} {
		if got := mustParse(t, text).IsExtended(); got != want {
			t.Errorf("%s\nextended: %t", text, got)
		}
	}
}

// parseItem returns the item of the grant in forNodes with further lines.
func parseItem(t *testing.T, lines string) *grants.Item {
	t.Helper()
	return &grants.Item{Name: "x", Certificate: mustParse(t, forNodes+lines).Grants[0].Certificate}
}

func TestResolveTemplates(t *testing.T) {
	c, l := mustParse(t, extendedExample).Grant("kubelet").Certificate, listOf("db1.lab")
	if dns, _ := c.Resolve(l); !slices.Equal(dns, []string{"etcd.db1.lab", "*.db1.svc"}) {
		t.Errorf("names %q", dns)
	}
	want := grants.Subject{CommonName: "system:node:db1", Organizations: []string{"a db1.lab", "system:nodes"}}
	if got := c.ResolveNodeSubject(l); !reflect.DeepEqual(got, want) {
		t.Errorf("subject %q", got)
	}
}

// TestShortNameInFiles: a file of an earlier release may contain the text, and must not change.
func TestShortNameInFiles(t *testing.T) {
	for on, want := range map[bool]string{false: "{short_name} db1.lab", true: "db1 db1.lab"} {
		if got := (&grants.Item{ShortName: on}).Render("{short_name} {name}", listOf("db1.lab")); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCheckFit(t *testing.T) {
	name := cluster.Name(strings.Repeat("a", 60) + ".lab") // 64 characters
	for lines, key := range map[string]string{
		"common_name = '{name}'": "", "common_name = 'äöü-{short_name}'": "", "organizations = ['o']": "",
		"names = ['etcd.{name}']":                        "", // the default subject is made to fit
		"common_name = 'x{name}'":                        "common_name",
		"organizations = ['x{name}']":                    "organizations",
		"organizations = ['o']\nnames = ['etcd.{name}']": "common_name",
		"names = ['etcd-{short_name}']":                  "names",
	} {
		err := parseItem(t, lines).CheckFit(listOf(name))
		if (err == nil) != (key == "") || err != nil && !strings.HasPrefix(err.Error(), "grant.x."+key+": for node "+string(name)) {
			t.Errorf("%s: %v, want an error about %q", lines, err, key)
		}
	}
}

func TestCheckDistinct(t *testing.T) {
	for _, c := range []struct {
		own, other string
		collides   bool
	}{
		{"common_name = 'n:{short_name}'", "common_name = 'n:{short_name}'", true},
		{"names = ['{short_name}.svc']", "names = ['{name}', '{short_name}.svc']", true},
		{"names = ['{short_name}.y']", "", true},
		{"common_name = 'x:{short_name}'", "common_name = 'y:{short_name}'", false},
		{"common_name = '{short_name}:{name}'", "common_name = '{short_name}:{name}'", false},
		{"common_name = 'app'\norganizations = ['{short_name}']", "common_name = 'app'\norganizations = ['{short_name}']", false},
	} {
		own, other := parseItem(t, c.own), parseItem(t, c.other)
		if err := own.CheckDistinct(listOf("a.x", own), listOf("a.y", other)); (err != nil) != c.collides {
			t.Errorf("%+v: %v", c, err)
		}
		other.Certificate.Authority = "another"
		if err := own.CheckDistinct(listOf("a.x", own), listOf("a.y", other)); err != nil {
			t.Errorf("%+v, with another authority: %v", c, err)
		}
	}
}

// TestDiffShowsSubjects: a certificate counts as changed exactly if a rename changes its content.
func TestDiffShowsSubjects(t *testing.T) {
	for lines, want := range map[string]bool{
		"names = ['db']\ncommon_name = '{name}'": true, "names = ['db']\norganizations = ['{name}']": true,
		"names = ['etcd.{name}']": true, "names = ['{addresses}']": true,
		"names = ['{short_name}']\ncommon_name = 'n:{short_name}'": false, "names = ['{addresses}']\ncommon_name = 'app'": false,
	} {
		i := parseItem(t, lines)
		if _, changed, _ := grants.Diff(listOf("a.x", i), listOf("a.y", i)); (len(changed) > 0) != want {
			t.Errorf("%s: changed %q", lines, changed)
		}
	}
}
