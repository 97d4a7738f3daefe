package programs

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/kit"
)

// answer is a cell of the table.
type answer string

const (
	yes          answer = "yes"
	no           answer = "no"
	afterRestart answer = "after a restart"
	noRoot       answer = "no root" // the grant is a secret
)

// row is a line of the table.
type row struct {
	summary                       string // of the recipe
	renewal, revocation, rotation answer
}

// file is a block of code whose first line says where it belongs.
type file struct {
	path, text string
	isAdded    bool
	element    string // of XML, to which it is added
}

// recipe is what the page says to do for a program.
type recipe struct {
	grant string // TOML
	files []file
	steps []kit.Step
}

// The sections of the tutorial.
const (
	tutorialGrants = "1. Describe who gets what"
	tutorialServer = "2. Configure PostgreSQL"
)

var (
	rowPattern  = regexp.MustCompile("(?m)^`(\\w+)`_ +(``.*?) +(yes|no) +(yes|no|after a restart) +(yes|no|no root)$")
	filePattern = regexp.MustCompile(`(?m)^\.\. code-block:: \w+\n\n    (?:#|<!--) (add to )?(?:<(\w+)> in )?(/\S+).*\n((?:    .*\n|\n)+)`)
	indentation = regexp.MustCompile(`(?m)^    `)
)

// page is the text of docs/grants.rst.
type page string

func readPage(t *testing.T) page {
	t.Helper()
	text, err := os.ReadFile("../../../docs/grants.rst")
	check(t, err)
	return page(text)
}

// readTable returns the rows by program.
func (p page) readTable(t *testing.T) map[string]row {
	t.Helper()
	section, err := kit.Section(string(p), "Recipes")
	check(t, err)
	rows := map[string]row{}
	for _, m := range rowPattern.FindAllStringSubmatch(section, -1) {
		rows[m[1]] = row{m[2], answer(m[3]), answer(m[4]), answer(m[5])}
	}
	if lines := strings.Count(section, "`_ "); lines != len(rows) {
		t.Fatalf("only %d of the table's %d rows can be read", len(rows), lines)
	}
	return rows
}

// readRecipe returns the recipe of a program. That of PostgreSQL is the tutorial, whose grants
// also have the authority and the client.
func (p page) readRecipe(t *testing.T, program string) (r recipe) {
	t.Helper()
	grants, server := program, program
	if program == "PostgreSQL" {
		grants, server = tutorialGrants, tutorialServer
	}
	var err error
	r.grant, err = kit.Block(string(p), grants, "toml")
	check(t, err)
	r.steps, err = kit.Commands(string(p), server)
	check(t, err)
	section, err := kit.Section(string(p), server)
	check(t, err)
	for _, m := range filePattern.FindAllStringSubmatch(section, -1) {
		r.files = append(r.files, file{path: m[3], text: indentation.ReplaceAllString(m[4], ""), isAdded: m[1] != "", element: m[2]})
	}
	return r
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
		if strings.HasPrefix(f.path, "/etc/systemd/") {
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
