package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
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
		{Cluster, "history", "gnt-cluster audit"},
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

// TestIgnoredOptionsAreRefused: no daemon runs, so each command is refused before it acts.
func TestIgnoredOptionsAreRefused(t *testing.T) {
	const twice, empty, stdin = "more than once", "empty value", "both read standard input"
	m := newMachine(t)
	for line, says := range map[string]string{
		"admin add a --ssh-key k --days 7":                         "use --until",
		"admin add a --ssh-key k --da=7":                           "use --until",
		"admin modify a --permission read --days 7":                "use --until",
		"admin add a --recipient k --recipient SECRET":             "one recipient key",
		"admin add a --rec k --recipient=SECRET":                   twice,
		"admin add a --csr c --csr d":                              twice,
		"admin add a --csr c --days 1 --days 900":                  twice,
		"admin add a --csr c --permission read --permission admin": twice,
		"admin modify a --until 1d --until never":                  twice,
		"admin modify a --csr=":                                    empty,
		"admin add a --ssh-key k --until=":                         empty,
		"admin add a --ssh-key k --from 192.0.2.1 --from=":         empty,
		"admin modify a --recipient=":                              empty,
		"admin modify a --remove-ssh-key=":                         empty,
		"admin add a --ssh-key - --csr -":                          stdin,
		"admin add a --ssh-key /dev/stdin --recipient @-":          stdin,
		"admin modify a --add-ssh-key - --add-ssh-key -":           stdin,
		"recover --recovery-key - --identity -":                    stdin,
		"unlock node1 --identity a --identity b":                   twice,
		"modify --autolock=yes --proof SECRET --proof b":           twice,
		"rapi-user passwd u --permission read --password-file=":    empty,
		"rapi-user add u --permission read --permission write":     twice,
		"renew-crypto --new-ssh-keys --node a --node b":            "for each node",
		"renew-crypto --all --rapi-certificate=":                   empty,
		"renew-crypto --abort --dry-run":                           "does not work with --abort",
		"restore f --maps a --maps b":                              twice,
		"remove-tags --from a --from b":                            twice,
	} {
		r := m.run(Cluster, strings.Fields(line)...)
		if r.code != ExitFailed || !strings.Contains(r.err, says) || strings.Contains(r.err, "SECRET") {
			t.Errorf("%s: %+v", line, r)
		}
	}
	m.fail(ExitFailed, twice, Node, "add", "node9", "--ttl", "1h", "--ttl", "7d")
}

// TestHarmlessRepetitionsWork: scripts put defaults before the options of their callers.
func TestHarmlessRepetitionsWork(t *testing.T) {
	m := peopleMaster(t)
	m.ends(succeeds(`[]`))
	file, _ := clitest.WriteKeyPair(t)
	m.want(Cluster, "admin", "add", "a", "--ssh-key", file+".pub", "--until", "7d", "--until=7d", "--from", "192.0.2.1", "--from", "192.0.2.2")
	m.want(Cluster, "modify", "--map-lease", "1m", "--map-lease", "2m")
	m.want(Node, "list", "-o", "name", "-o", "role", "--separator", "")
}

func TestNamesInPaths(t *testing.T) {
	m := peopleMaster(t)
	m.addCertificate("alice")
	file, _ := clitest.WriteKeyPair(t)
	csr, _ := clitest.MakeCSR(t)
	const rule = "letters, digits and . _ @ + -"
	for _, name := range []string{"", ".", "..", "a/b", "alice/access"} {
		m.fail(ExitFailed, rule, Cluster, "admin", "add", name, "--ssh-key", file+".pub")
		m.fail(ExitFailed, rule, Cluster, "admin", "add", name, "--csr", m.file("csr", string(csr)))
		m.fail(ExitFailed, rule, Cluster, "admin", "remove", name)
		m.fail(ExitFailed, "without /", Cluster, "rapi-user", "remove", name)
	}
	for _, name := range []string{"", "..", "node2/tags"} {
		m.fail(ExitFailed, "name", Node, "remove", name)
		m.fail(ExitFailed, "name", Node, "list-tags", name)
	}
	m.fail(ExitFailed, "differs only in case", Cluster, "admin", "add", "Alice", "--csr", m.file("csr", string(csr)))
	if s, err := m.b.State(); err != nil || len(s.Jobs) > 0 {
		t.Errorf("a job was submitted: %v", err)
	}
}

func TestWrongFieldGetsASuggestion(t *testing.T) {
	m := rapiMaster(t, 1)
	m.fail(ExitUnknownField, "did you mean --json?", Cluster, "admin", "list", "-o", "json")
	for field, want := range map[string]string{"json": "--json", "csv": "--separator", "nmae": "name"} {
		if r := m.run(Node, "list", "-o", field); r.code != ExitUnknownField || !strings.Contains(r.err, "did you mean "+want+"?") {
			t.Errorf("-o %s: %+v", field, r)
		}
	}
}

func TestWhereCommandsDoNotWork(t *testing.T) {
	elsewhere := cluster.Errorf(cluster.CodeNotMaster, "this node is not the master")
	const notMaster = "This is not the master node, please connect to node 'node7.lab.test' and rerun the command"
	t.Run("no cluster, no daemons", func(t *testing.T) {
		newMachine(t).fail(ExitNoCluster, "Cluster not initialized", Node, "list")
	})
	t.Run("workstation", func(t *testing.T) {
		newMachine(t).fail(ExitNoCluster, "on a workstation, add --via HOST", Cluster, "info")
	})
	t.Run("no cluster", func(t *testing.T) {
		m := newMachine(t)
		m.serveNoded(rpc.LocalStatusReply{State: "none"})
		m.fail(ExitNoCluster, "on a server, gnt-cluster init", Node, "list")
	})
	t.Run("removed", func(t *testing.T) {
		m := newMachine(t)
		m.serveNoded(rpc.LocalStatusReply{State: "removed", Role: "master-candidate"})
		m.fail(ExitNoCluster, "Cluster not initialized", Node, "list")
	})
	t.Run("no cluster, and masterd says so", func(t *testing.T) {
		m := master(t, 1)
		m.b.Fail(cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster"), nil)
		m.fail(ExitNoCluster, "Cluster not initialized", Cluster, "info")
	})
	t.Run("normal node without masterd", func(t *testing.T) {
		m := newMachine(t)
		m.serveNoded(rpc.LocalStatusReply{State: "member", Role: "regular", Master: "node7.lab.test"})
		m.fail(ExitNotMaster, notMaster, Node, "list")
	})
	t.Run("normal node with masterd", func(t *testing.T) {
		m := master(t, 1)
		m.b.Fail(elsewhere, elsewhere)
		m.serveNoded(rpc.LocalStatusReply{State: "member", Role: "regular", Master: "node7.lab.test"})
		m.fail(ExitNotMaster, notMaster, Node, "list")
	})
	t.Run("master that is out of office", func(t *testing.T) {
		m := master(t, 1)
		m.b.Fail(elsewhere, elsewhere)
		m.serveNoded(rpc.LocalStatusReply{State: "member", Role: "master", Name: "node1.lab.test", Master: "node1.lab.test"})
		m.fail(ExitNoQuorum, "but does not hold that role now", Node, "list")
	})
	t.Run("nobody knows a master", func(t *testing.T) {
		m := master(t, 1)
		m.b.Fail(elsewhere, elsewhere)
		m.fail(ExitNotMaster, "noded knows which node is, but does not answer", Node, "list")
		m.serveNoded(rpc.LocalStatusReply{State: "member", Role: "regular"})
		m.fail(ExitNotMaster, "it does not know the current master", Node, "list")
	})
	t.Run("another candidate", func(t *testing.T) {
		m := master(t, 2)
		e := *elsewhere
		e.Node = "node7.lab.test"
		m.b.Fail(nil, &e)
		m.fail(ExitNotMaster, notMaster, Node, "modify", "-C", "yes", "node2")
		m.fail(ExitNotMaster, notMaster, Node, "add", "node9.lab.test")
		m.fail(ExitNotMaster, notMaster, Cluster, "verify")
		m.want(Node, "list")
		m.want(Cluster, "map")
	})
	t.Run("no quorum", func(t *testing.T) {
		m := master(t, 2)
		m.b.Fail(nil, cluster.Errorf(cluster.CodeNoQuorum, "there is no master").WithHint("wait"))
		m.fail(ExitNoQuorum, "Failure: command execution error:\nthere is no master\nhint: wait\n", Node, "remove", "node2")
	})
	t.Run("masterd of a candidate is down", func(t *testing.T) {
		m := newMachine(t)
		m.serveNoded(rpc.LocalStatusReply{State: "member", Role: "master-candidate", Master: "node7.lab.test"})
		m.fail(ExitFailed, "Cannot communicate with the master daemon.\nIs the process running", Node, "list")
	})
	t.Run("noded is down", func(t *testing.T) {
		m := newMachine(t)
		m.fail(ExitFailed, "Cannot communicate with the node daemon.\nIs the process running", Cluster, "init", "lab.test", "--node-name", "node1.lab.test", "--no-recovery-key")
	})
}
