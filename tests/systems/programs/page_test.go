package programs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/example"
	"rolekey/tests/harness/kit"
)

// answer is a cell of the table.
type answer string

const (
	yes          answer = "yes"
	no           answer = "no"
	afterRestart answer = "after a restart"
	noRoot       answer = "no CA" // the grant is a secret
)

// row is a line of the table.
type row struct {
	summary                              string // of the recipe
	check, renewal, revocation, rotation answer
}

// recipe is what an example says to do for a program.
type recipe struct {
	grant string // TOML
	files []example.File
	steps []kit.Step
}

const docs = "../../../docs/"

// clientGrant is the authority and the client that the test shares among all programs, so that one
// rotation or revocation reaches them all.
const clientGrant = `[authority.services]
renew = "automatic"

[grant.app]
to = ["tag:app"]
certificate = "services"
use = ["client"]
`

var (
	rowPattern   = regexp.MustCompile("(?m)^`(\\w+)`_ +(``.*?) +(yes|no) +(yes|no) +(yes|no|after a restart) +(yes|no|no CA)$")
	serverGrant  = regexp.MustCompile(`(?m)^\[grant\..*\n(?:.+\n)+`)
	ownAuthority = regexp.MustCompile(`(?m)^certificate = .*`)
	ownClient    = regexp.MustCompile(grantsFolder + `\w+-client`)
)

// page is the text of docs/recipes.rst.
type page string

func readPage(t *testing.T) page {
	t.Helper()
	return page(example.ReadText(t, docs+"recipes.rst"))
}

// readTable returns the rows by program.
func (p page) readTable(t *testing.T) map[string]row {
	t.Helper()
	section, err := kit.Section(string(p), "Programs")
	check(t, err)
	rows := map[string]row{}
	for _, m := range rowPattern.FindAllStringSubmatch(section, -1) {
		rows[m[1]] = row{m[2], answer(m[3]), answer(m[4]), answer(m[5]), answer(m[6])}
	}
	if lines := strings.Count(section, "`_ "); lines != len(rows) {
		t.Fatalf("only %d of the table's %d rows can be read", len(rows), lines)
	}
	return rows
}

// readRecipe returns the example to which the table links, with the authority and client of clientGrant.
func (p page) readRecipe(t *testing.T, program string) (r recipe) {
	t.Helper()
	target := regexp.MustCompile(`(?m)^\.\. _` + program + `: (.+)$`).FindStringSubmatch(string(p))
	if target == nil {
		t.Fatalf("the table links to no example for %s", program)
	}
	readme := docs + target[1]
	for _, a := range example.ListActions(t, readme, "Apply the grants") {
		if a.Path != "" {
			r.grant = ownAuthority.ReplaceAllString(serverGrant.FindString(a.Text), `certificate = "services"`)
		} else if strings.Contains(a.Command, "secret set") { // the test tags and applies for all programs at once
			r.steps = append(r.steps, a.Step)
		}
	}
	actions := example.ListActions(t, readme, "Configure the server")
	if program == "nginx" { // tests/services runs PostgreSQL's section
		actions = append(actions, example.ListActions(t, readme, "Connect")...)
	}
	for _, a := range actions {
		if a.Path != "" {
			r.files = append(r.files, a.File)
		} else {
			a.Command = ownClient.ReplaceAllString(a.Command, current)
			r.steps = append(r.steps, a.Step)
		}
	}
	return r
}

// TestTableDescribesTheExamples needs no machines, so it runs without `make test-systems`, too.
func TestTableDescribesTheExamples(t *testing.T) {
	for _, p := range readPrograms(t, slices.Concat(clients, silentClients)) {
		if p.findUnit() == "" {
			t.Errorf("the first grant of %s has no unit:\n%s", p.name, p.grant)
		}
		want := ""
		if beginsWithTLS := !p.isSecret() && !strings.Contains(p.hello, "-starttls"); beginsWithTLS {
			want = "localhost:" + p.hello
		}
		if _, got := p.readSetting("check"); got != want || (p.check == yes) != (want != "") {
			t.Errorf("%s has check = %q, want %q; the table says %q", p.name, got, want, p.check)
		}
	}
}

// readSetting returns the value of the first line of the grant with one of these keys, and its key.
func (r recipe) readSetting(keys string) (key, value string) {
	m := regexp.MustCompile(`(?m)^(` + keys + `) = \[?"(.*?)"`).FindStringSubmatch(r.grant)
	if m == nil {
		return "", ""
	}
	return m[1], m[2]
}

// summarize returns what the table must say about the recipe.
func (r recipe) summarize() string {
	key, _ := r.readSetting("reload|restart")
	for _, f := range r.files {
		if strings.HasPrefix(f.Path, "/etc/systemd/") {
			return "``" + key + "``, with a drop-in"
		}
	}
	return "``" + key + "``"
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
