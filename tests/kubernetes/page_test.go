package kubernetes

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/kit"
)

// The sections of the guide that have files or commands.
const (
	sectionGrants  = "1. Describe who gets what"
	sectionEtcd    = "2. Start etcd"
	sectionServer  = "3. Start the control plane"
	sectionWorkers = "4. Add the workers"
	sectionAlice   = "5. Let Alice in"
	sectionRenew   = "Renew the certificates"
	sectionDemote  = "Demote a candidate"
	sectionSteps   = "Continue a manual rotation"
	sectionForget  = "Remove former roots from the API"
	sectionTokens  = "Replace the key for service accounts"
	sectionRotate  = "Rotate the authorities"
	sectionRevoke  = "Take access away"
)

var sections = []string{
	sectionGrants, sectionEtcd, sectionServer, sectionWorkers, sectionAlice,
	sectionRenew, sectionDemote, sectionSteps, sectionForget, sectionTokens, sectionRotate, sectionRevoke,
}

const directive = ".. code-block:: "

// fileHeading is the first line of a file: its path, and the prompts of its machines.
var fileHeading = regexp.MustCompile(`^# (\S+) on (.+)\n`)

// action is a command of the guide, or a file that it tells to write.
type action struct {
	kit.Step
	path, text string // of a file; then Command is empty
}

func readPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/kubernetes.rst")
	check(t, err)
	return string(page)
}

// listBlocks returns the code blocks of a section, each from its language on.
func listBlocks(t *testing.T, title string) []string {
	t.Helper()
	section, err := kit.Section(readPage(t), title)
	check(t, err)
	return strings.Split(section, directive)[1:]
}

// listActions returns what a section tells to do, in its order.
func listActions(t *testing.T, title string) (actions []action) {
	t.Helper()
	for _, block := range listBlocks(t, title) {
		language, _, _ := strings.Cut(block, "\n")
		page := title + "\n===\n" + directive + block
		if language == "console" {
			actions = append(actions, parseCommands(t, page, title)...)
		} else {
			actions = append(actions, parseFile(t, page, title, language)...)
		}
	}
	return actions
}

func parseCommands(t *testing.T, page, title string) (actions []action) {
	t.Helper()
	steps, err := kit.Commands(page, title)
	check(t, err)
	for _, s := range steps {
		actions = append(actions, action{Step: s})
	}
	return actions
}

func parseFile(t *testing.T, page, title, language string) (actions []action) {
	t.Helper()
	text, err := kit.Block(page, title, language)
	check(t, err)
	heading := fileHeading.FindStringSubmatch(text)
	if heading == nil {
		t.Fatalf("section %q: a file does not begin with \"# PATH on MACHINE, ...\":\n%s", title, text)
	}
	for where := range strings.SplitSeq(heading[2], ", ") {
		actions = append(actions, action{Step: kit.Step{Where: where}, path: heading[1], text: text})
	}
	return actions
}

// TestNoBlockIsLeftOut: each file and command of the guide is in a section that the test follows.
func TestNoBlockIsLeftOut(t *testing.T) {
	tested := 0
	for _, title := range sections {
		tested += len(listBlocks(t, title))
		if !slices.ContainsFunc(listActions(t, title), func(a action) bool { return a.Command != "" }) {
			t.Errorf("section %q has no command", title)
		}
	}
	if all := strings.Count(readPage(t), directive); all != tested {
		t.Errorf("the guide has %d blocks of code, and %d are tested", all, tested)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
