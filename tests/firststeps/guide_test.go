package firststeps

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/example"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons

// chapters are the sections of the guide that have commands, in their order.
var chapters = []string{
	"Install the package", "Set up an emergency key", "Create the cluster", "Add the other machines",
	"Give the team access", "Check the cluster", "Remove a person", "Save the recovery key and a backup",
	"End the trial",
}

const password = "a long enough password"

// OpenSSH and apt discard what is typed before they ask. So a program gives the passphrase of the
// emergency key and accepts a host key, and the answer to apt waits for the question.
const (
	askpass     = "/usr/local/bin/askpass"
	withAskpass = "SSH_ASKPASS_REQUIRE=force SSH_ASKPASS=" + askpass + " "
	confirmApt  = ": >/run/screen; { until grep -qF '[Y/n]' /run/screen; do sleep 0.1; done; echo y; } | "
)

// newcomer is Alice, who follows the guide.
type newcomer struct {
	*testing.T
	at    map[string]*machines.Machine // by prompt
	token string                       // the newest join token
	keys  *strings.Replacer            // completes the public keys that the guide shortens
}

func TestGettingStarted(t *testing.T) {
	suite.Require(t, suite.Systems)
	machines.OnSupported(t, testGettingStarted)
}

func testGettingStarted(t *testing.T, system machines.System) {
	page, err := os.ReadFile("../../docs/getting-started.rst")
	if err != nil {
		t.Fatal(err)
	}
	n := begin(t, system, "node4")
	for _, title := range chapters {
		steps, err := kit.Commands(string(page), title)
		if err != nil {
			t.Fatal(err)
		}
		if team, err := kit.Block(string(page), title, "toml"); err == nil {
			n.at["admin"].Write(t, "/root/team.toml", n.keys.Replace(team), 0o644)
		}
		for len(steps) > 0 {
			steps = n.follow(steps)
		}
		n.checkChapter(title)
	}
}

// follow does the next step, and returns those after it. The same command on other machines belongs
// to the step, because nobody waits for one machine before the next.
func (n *newcomer) follow(steps []kit.Step) []kit.Step {
	n.Helper()
	command, began := steps[0].Command, time.Now()
	same := 1
	for same < len(steps) && steps[same].Command == command {
		same++
	}
	out := make([]string, same)
	var wg sync.WaitGroup
	for i, s := range steps[:same] {
		wg.Go(func() { out[i] = n.types(s.Where, command) })
	}
	wg.Wait()
	if n.Failed() {
		n.FailNow()
	}
	for i, s := range steps[:same] {
		n.Logf("%s# %s    (%.1f s)\n%s", s.Where, command, time.Since(began).Seconds(), out[i])
		if s.Output != "" && !matchesOutput(s.Output, out[i]) {
			// Fail at the end, so that one run finds all outdated output.
			n.Cleanup(func() { n.Errorf("%s printed\n%s\nbut the guide shows\n%s", command, out[i], s.Output) })
		}
	}
	if command == "gnt-cluster verify" && strings.Contains(out[0], "WARNING") {
		n.Errorf("verify warns:\n%s", out[0])
	}
	return steps[same:]
}

// TestNoChapterIsLeftOut: what the tutorials tell people to type is tested.
func TestNoChapterIsLeftOut(t *testing.T) {
	for name, titles := range map[string][]string{"getting-started.rst": chapters, "try.rst": tryChapters, "shared-account.rst": accountChapters} {
		page := read(t, "../../docs/"+name)
		tested := 0
		for _, title := range titles {
			section, err := kit.Section(page, title)
			if err != nil {
				t.Fatal(err)
			}
			tested += strings.Count(section, ".. code-block:: console")
		}
		if all := strings.Count(page, ".. code-block:: console"); all != tested {
			t.Errorf("%s has %d blocks of commands, and %d are tested", name, all, tested)
		}
	}
}

// begin gives Alice what the guide expects: machines to which she can log in, a package on each,
// and the public keys of hers and of Bob's.
func begin(t *testing.T, system machines.System, spares ...string) *newcomer {
	pkg, client := machines.Deb(t), machines.ClientDeb(t)
	s := system.Start(t, append([]string{"node1", "node2", "node3", "laptop"}, spares...)...)
	n := &newcomer{T: t, at: map[string]*machines.Machine{"admin": s.Machines[3]}}
	laptop := s.Machines[3]
	laptop.Must(t, `mkdir -p -m 700 .ssh && ssh-keygen -q -t ed25519 -N "" -C alice@laptop -f .ssh/id_ed25519`)
	laptop.Write(t, "/root/.ssh/config", "StrictHostKeyChecking accept-new\n", 0o600)
	laptop.Write(t, askpass, "#!/bin/sh\ncase $1 in *fingerprint*) echo yes;; *) echo "+password+";; esac\n", 0o755)
	alice := laptop.Must(t, "cat .ssh/id_ed25519.pub")
	for _, m := range slices.Concat(s.Machines[:3], s.Machines[4:]) {
		n.at[m.Name] = m
		m.Write(t, "/root/"+filepath.Base(pkg), read(t, pkg), 0o644)
		m.Write(t, "/root/.ssh/authorized_keys", alice, 0o600)
	}
	laptop.Write(t, "/root/"+filepath.Base(client), read(t, client), 0o644)
	bob := laptop.Must(t, `ssh-keygen -q -t ed25519 -N "" -C bob@laptop -f bob && cat bob.pub`)
	n.keys = strings.NewReplacer(
		"ssh-ed25519 AAAA... alice@laptop", strings.TrimSpace(alice),
		"ssh-ed25519 AAAA... bob@laptop", strings.TrimSpace(bob))
	return n
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

var (
	joinToken = regexp.MustCompile(`rk1\.[\w-]+`)
	answers   = map[string]func(*newcomer) string{
		"noded join -":          func(n *newcomer) string { return n.token + "\n" }, // and Ctrl-D
		"gnt-cluster rapi-user": func(*newcomer) string { return password + "\n" + password + "\n" },
	}
)

// types runs a command on a terminal, answers what it asks, and returns what the screen shows.
func (n *newcomer) types(where, command string) string {
	n.Helper()
	var answer string
	for begin, a := range answers {
		if strings.HasPrefix(command, begin) {
			answer = a(n)
		}
	}
	line := fmt.Sprintf("TERM=vt100 script -qefc %s /run/screen", safetext.QuoteWordAlways(example.RepeatEdit(command)))
	switch {
	case strings.Contains(command, "emergency"):
		line = withAskpass + line
	case strings.HasPrefix(command, "apt purge"):
		line = confirmApt + line
	}
	out := n.at[where].Must(n.T, line, answer)
	if s := joinToken.FindString(out); s != "" {
		n.token = s
	}
	return renderScreen(out)
}
