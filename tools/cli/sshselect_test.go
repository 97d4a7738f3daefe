package cli

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/tools/internal/cli/clitest"
	"rolekey/tools/internal/cli/shell"
)

// taggedBackend has node1 and node2 tagged db by root, and node4 tagged db and web over the remote API.
type taggedBackend struct{ *rapitest.Backend }

func (b taggedBackend) State() (*state.State, error) {
	old, err := b.Backend.State()
	s := *old
	s.Nodes = maps.Clone(s.Nodes)
	for i, tags := range map[int][]string{1: {"db"}, 2: {"db", "eu"}, 4: {"db", "web"}} {
		n := *s.Nodes[statetest.ID(i)]
		if n.Tags = tags; i == 4 {
			n.Confirmed = &grants.Facts{Selectors: []string{grants.ToAll}}
		}
		s.Nodes[n.UUID] = &n
	}
	return &s, err
}

func TestSelectionByTag(t *testing.T) {
	clitest.InstallFakeSSH(t)
	m, b := newMachine(t), taggedBackend{rapitest.New(t, 4)}
	rapitest.ServeUnix(t, m.at.MasterdSock(), rapi.New(b, b.Now))
	for options, want := range map[string]string{
		"--tag db":          "[node2 node1] [node4.lab.test]",
		"--tag db --tag eu": "[node2 node1] [node4.lab.test]",
		"--tag db -n node4": "[node2 node4 node1] []",
		"--tag eu -n node1": "[node2 node1] []",
	} {
		var report shell.CommandReport
		m.wantJSON(&report, Cluster, strings.Fields("command --json "+options+" true")...)
		var ran []string
		for _, r := range report.Results {
			ran = append(ran, strings.TrimSuffix(r.Node, ".lab.test"))
		}
		if got := fmt.Sprint(ran, report.Unconfirmed); got != want {
			t.Errorf("%s: %s, want %s", options, got, want)
		}
	}
	path := file(t, "text")
	if r := m.run(Cluster, "copyfile", "--json", "--tag", "db", path); strings.Count(r.out, `"node":`) != 2 || !strings.Contains(r.err, "has not confirmed the tag: node4.lab.test") {
		t.Errorf("%+v", r)
	}
	for option, says := range map[string]string{
		"--tag=web": "Root has confirmed the tag 'web' of no node", "--tag=none": "No node has the tag 'none'", "--tag=": "--tag: ",
		"--parallel=0": "want 1 to 256", "--parallel=257": "want 1 to 256",
	} {
		m.fail(ExitFailed, says, Cluster, "command", "--tag=db", option, "true")
		m.fail(ExitFailed, says, Cluster, "copyfile", "--tag=db", option, path)
	}
}

// TestParallel: with 1 no two commands overlap; with 10 all wait for each other, which 8 would not allow.
func TestParallel(t *testing.T) {
	otherSSH(t, `exec sh -c "$c"`)
	m, dir := master(t, 10), t.TempDir()
	m.want(Cluster, "command", "--parallel", "1", "mkdir "+dir+"/busy && rmdir "+dir+"/busy")
	m.want(Cluster, "command", "--parallel", "10", "cd "+dir+"; touch $$; until [ $(ls | wc -l) = 10 ]; do sleep 0.05; done")
}
