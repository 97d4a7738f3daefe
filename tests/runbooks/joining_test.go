package runbooks

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// TestWaysToJoin adds machines to a new cluster in every way that docs/nodes.rst
// describes, with the text on that page. tests/ansible has the way with Ansible.
func TestWaysToJoin(t *testing.T) {
	w := up(t, lab.Config{Nodes: 5, Bare: true})
	first, err := w.Node(w.Ctx, "node1")
	w.Check(err)
	_, err = w.Must(w.Ctx, 0, "node1", "gnt-cluster", "init", "cluster.example", "--node-name", "node1.example", "--address", first.Address,
		"--map-lease", "6s", "--no-recovery-key")
	w.Check(err)
	p := read(t, "nodes.rst")
	w.pasted(p)
	w.byUser(p)
	w.inFile(p)
	w.byCloudInit(p)
	w.healthy(5)
}

// steps returns the first n commands of a section.
func (w *world) steps(page, heading string, n int) []kit.Step {
	w.T.Helper()
	steps, err := kit.Commands(page, heading)
	w.Check(err)
	if len(steps) != n {
		w.T.Fatalf("%s: %d commands, want %d", heading, len(steps), n)
	}
	return steps
}

// feed runs a command of the page with an input, and returns what it printed.
func (w *world) feed(where, command, input string) (out string) {
	w.T.Helper()
	w.T.Logf("%s# %s", where, command)
	w.Check(w.run(kit.Step{}, where, strings.ReplaceAll(command, ".example.com", ".example"), input, &out))
	return out
}

func (w *world) pasted(page string) {
	s := w.steps(page, "At the console", 2)
	line := w.feed(s[0].Where, s[0].Command, "")
	half := len(line) / 2
	w.feed(s[1].Where, s[1].Command, "> "+line[:half]+"\n> "+line[half:])
}

func (w *world) byUser(page string) {
	s := w.steps(page, "As a user with sudo", 1)[0]
	s.Command = strings.ReplaceAll(s.Command, "sudo ", "") // commands are root's here
	w.Check(w.do(s))
}

func (w *world) inFile(page string) {
	s := w.steps(page, "In a file", 3)
	w.feed(s[0].Where, s[0].Command, "")
	w.Check(os.Rename(w.FindFile("node1", "root/node4.token"), w.FindFile("node4", "root/node4.token")))
	w.feed(s[1].Where, s[1].Command, "")
	w.feed(s[2].Where, s[2].Command, "")
}

// byCloudInit does what cloud-init does at the first start of a machine.
func (w *world) byCloudInit(page string) {
	var config struct {
		Files []struct {
			Path, Permissions, Content string
		} `yaml:"write_files"`
		Run [][]string `yaml:"runcmd"`
	}
	w.code(page, "With cloud-init", w.feed("master", "gnt-node add node5.example", ""), &config)
	w.Check(w.Stop(w.Ctx, "node5"))
	for _, f := range config.Files {
		mode, err := strconv.ParseUint(f.Permissions, 8, 32)
		w.Check(err)
		w.Check(os.WriteFile(w.FindFile("node5", f.Path), []byte(f.Content), os.FileMode(mode)))
	}
	for _, args := range config.Run {
		w.feed("node5", strings.ReplaceAll(strings.Join(args, " "), "/root/", "~/"), "")
	}
	if _, err := os.Stat(w.FindFile("node5", "root/join-token")); err == nil {
		w.T.Error("the token is left on the disk")
	}
}

// code reads the YAML of a section, with the join token in its place.
func (w *world) code(page, heading, token string, into any) {
	w.T.Helper()
	text, err := kit.Block(page, heading, "yaml")
	w.Check(err)
	w.Check(yaml.Unmarshal([]byte(strings.Replace(text, "TOKEN", strings.TrimSpace(token), 1)), into))
}
