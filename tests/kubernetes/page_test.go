package kubernetes

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"rolekey/tests/harness/example"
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

const (
	exampleDir = "../../examples/kubernetes/"
	setupPage  = exampleDir + "README.rst"
	guidePage  = "../../docs/kubernetes.rst"
)

var (
	setupSections = []string{sectionGrants, sectionEtcd, sectionServer, sectionWorkers, sectionAlice}
	guideSections = []string{sectionRenew, sectionDemote, sectionSteps, sectionForget, sectionTokens, sectionRotate, sectionRevoke}
)

// listActions returns what a section tells to do, in its order.
func listActions(t *testing.T, title string) []example.Action {
	t.Helper()
	if slices.Contains(setupSections, title) {
		return example.ListActions(t, setupPage, title)
	}
	return example.ListActions(t, guidePage, title)
}

// TestNothingIsLeftOut: each file and command is in a section that the test follows.
func TestNothingIsLeftOut(t *testing.T) {
	commands, installed := 0, map[string]bool{}
	for _, title := range slices.Concat(setupSections, guideSections) {
		for _, a := range listActions(t, title) {
			if a.Command != "" {
				commands++
			} else {
				installed[a.Text] = true
			}
		}
	}
	pages := example.ReadText(t, setupPage) + example.ReadText(t, guidePage)
	if all := len(regexp.MustCompile(`(?m)^ +\w*[#$] `).FindAllString(pages, -1)); all != commands {
		t.Errorf("the pages have %d commands, and %d are tested", all, commands)
	}
	files, err := filepath.Glob(exampleDir + "*")
	check(t, err)
	for _, file := range files {
		if file != setupPage && !installed[example.ReadText(t, file)] {
			t.Errorf("no section installs %s", file)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
