package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"rolekey/internal/testing/suite"
	"rolekey/masterd/state"
)

// An error in a command line names what is wrong, but no secret.
func TestMisuse(t *testing.T) {
	m := master(t, 2)
	for _, c := range []struct {
		p          Program
		args, says string
	}{
		{Cluster, "map node1", `"node1" is one argument too many`},
		{Cluster, "rename", "An argument is missing\nusage: gnt-cluster rename NAME"},
		{Cluster, "evict node1 node2", `"node2" is one argument too many`},
		{Cluster, "evict --list node1", "Want either the name of a candidate, or --list"},
		{Cluster, "unlock", "Want either the names of nodes"},
		{Cluster, "admin add frank frank.pub", "as in --ssh-key FILE"},
		{Cluster, "admin modify frank --add-ssh-key ssh-ed25519 hunter22", "needs quotes, as in --add-ssh-key"},
		{Cluster, "admin add fränk --ssh-key x", "letters, digits and"},
		{Cluster, "admin apply -f team.toml", "without an option: gnt-cluster admin apply FILE"},
		{Cluster, "user add frank", "did you mean admin or rapi-user?"},
		{Cluster, "check", "did you mean verify or admin check?"},
		{Cluster, "audit", "/var/log/rolekey"},
		{Cluster, "stauts", "did you mean status?"},
		{Node, "join", "did you mean noded join -?"},
		{Cluster, "cert", "did you mean grants?"},
		{Cluster, "status --host x", "did you mean --via?"},
		{Cluster, "failover", "did you mean master-failover?"},
		{Cluster, "export", "did you mean admin export?"},
		{Cluster, "admin create bob", "did you mean add?"},
		{Cluster, "admin add bob --sshkey x", "did you mean --ssh-key?"},
		{Cluster, "admin add bob --key x", "did you mean --ssh-key?"},
		{Cluster, "admin remove bob --force", "unknown flag: --force\n"},
		{Cluster, "rename x --yes", "did you mean --assume-yes?"},
		{Cluster, "info -o json", "did you mean --json?"},
		{Cluster, "modify --ssh-reach=nome", "did you mean none?"},
		{Node, "list --format=json", "did you mean --json?"},
		{Node, "list -json", "did you mean --json?"},
		{Cluster, "help nosuch", `unknown command "nosuch"`},
		{Cluster, "help admin nosuch", `unknown command "nosuch"`},
		{Job, "cancel 1 --pending", "Want either the numbers of jobs"},
		{Cluster, "rapi-user add amy hunter22", "The password is no argument"},
		{Cluster, "rapi-user passwd amy hunter22", "The password is no argument"},
		{Cluster, "secret set token hunter22", "The secret is no argument"},
		{Cluster, "backup --verify --sealed-key f", "Give either --verify or --sealed-key"},
		{Cluster, "backup /", "/ exists, and is not a regular file"},
		{Cluster, "backup /nosuch/f", "open /nosuch/f: no such file"},
	} {
		m.fail(ExitFailed, c.says, c.p, strings.Fields(c.args)...)
		if r := m.run(c.p, strings.Fields(c.args)...); strings.Contains(r.err, "hunter22") {
			t.Errorf("%s: the error repeats a secret: %s", c.args, r.err)
		}
	}
	m.fail(ExitFailed, "The name of the file is empty", Cluster, "backup", "")
}

func TestMistypedValuesGetAdvice(t *testing.T) {
	m := startTeam(t)
	m.ends(state.JobUpdate{Status: state.JobError, Error: new("no"), OpResult: []json.RawMessage{[]byte(`["OpPrereqError",["not known","unknown_entity"]]`)}})
	m.fail(ExitFailed, "did you mean node2?", Node, "demote", "nod2")
	m.fail(ExitFailed, "did you mean node2?", Node, "remove", "nod2")
	m.fail(ExitFailed, "3m means minutes", Cluster, "admin", "modify", "bob", "--until", "3m")
}

// The days and weeks that the manual names work with each option.
func TestDurations(t *testing.T) {
	m := master(t, 1)
	m.submitted()
	m.want(Node, "add", "node9.lab.test", "--ttl", "7d")
	m.fail(ExitFailed, `--ttl "soon": want a number with a unit`, Node, "add", "node9.lab.test", "--ttl", "soon")
}

// Whoever asks for certain columns gets nothing else.
func TestMapForScripts(t *testing.T) {
	m := master(t, 2)
	if out := m.want(Cluster, "map", "--no-headers", "-o", "name,vote"); out != "node1.lab.test voter\nnode2.lab.test -\n" {
		t.Errorf("%q", out)
	}
	m.fail(ExitUnknownField, "Unknown field 'size'", Cluster, "map", "-o", "size")
}

// fullDisk is an output that takes nothing.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// TestLostOutputIsAnError: a join token or a configuration that did not reach its file
// is no success.
func TestLostOutputIsAnError(t *testing.T) {
	suite.Require(t, suite.Slow)
	m := rapiMaster(t, 2)
	m.submitted()
	for _, c := range []struct {
		p    Program
		args string
	}{
		{Node, "add node9.lab.test"},
		{Node, "list --separator ,"},
		{Node, "info"},
		{Node, "list --help"},
		{Cluster, "info"},
		{Cluster, "map"},
		{Cluster, "version"},
	} {
		var stderr bytes.Buffer
		code := m.runAs(func(*app) {}, fullDisk{}, &stderr, c.p, strings.Fields(c.args)...)
		if code != ExitFailed || !strings.Contains(stderr.String(), "no space left on device") {
			t.Errorf("%s: exit code %d, %s", c.args, code, stderr.String())
		}
	}
}
