package ansible

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

const grants = "[authority.services]\n[grant.web]\nto = ['tag:web']\ncertificate = 'services'\n"

// noInstall saves time in runs that are about something else.
const noInstall = " -e rolekey_deb= -e rolekey_package="

// withEmergencyKey has the role install that key.
const withEmergencyKey = " -e @emergency.yml"

var allNodes = []string{"node1", "node2", "node3", "node4"}

// TestRole follows one cluster through its life. Each step needs those before it.
func TestRole(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := startWorld(t)
	w.write(t, "team.toml", w.formatPerson("alice")+w.formatPerson("bob"))
	w.write(t, "grants.toml", grants)
	w.write(t, "emergency.yml", "rolekey_emergency_key: "+w.makeKey(t, "emergency"))
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"check on clean machines", w.checkCleanMachines},
		{"first run", w.buildCluster},
		{"move from authorized_key", w.deleteOldKeys},
		{"second run", w.runAgain},
		{"failed steps", w.removeInSpiteOfFailures},
		{"change with a failover", w.changeEverything},
		{"removed node and exit code 3", w.noticeRemovedNode},
		{"no second cluster", w.refuseSecondCluster},
		{"join with a limit", w.joinWithLimit},
		{"question without pipelining", w.declineQuestion},
		{"replace Ansible's key", w.replaceOwnKey},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (w *world) checkCleanMachines(t *testing.T) {
	w.runPlaybook(t, "site.yml --check"+withEmergencyKey).wantSuccess().wantChanged(allNodes...).wantOutput("would create cluster.example.com")
	for _, m := range w.nodes {
		m.Must(t, "! ls -d /usr/sbin/rolekey && ! ls -d /var/cache/rolekey.deb && ! grep emergency .ssh/authorized_keys")
	}
}

func (w *world) buildCluster(t *testing.T) {
	w.runPlaybook(t, "site.yml -vvv"+withEmergencyKey).wantSuccess().wantChanged(allNodes...).wantOutput("The encrypted recovery key is in")
	w.wantNodes(t, "node1 true true []", "node2 true true []", "node3 false true [web]", "node4 true true []")
	w.nodes[1].AwaitIdle(t)
	w.ask(t, "gnt-cluster verify")
	w.wantLogin(t, "bob", "node3", true)
	w.nodes[2].Must(t, "test -s /var/lib/rolekey/grants/web/cert.pem")
	if log := w.ask(t, "gnt-job list -o summary"); strings.Contains(log, "SET_PARAMS(node3") {
		t.Errorf("node3 has changed its role:\n%s", log)
	}
	for _, m := range w.nodes {
		if admissionString.MatchString(m.Must(t, "journalctl --no-pager")) {
			t.Errorf("the journal of %s has a join token", m.Name)
		}
	}
}

func (w *world) deleteOldKeys(t *testing.T) {
	w.runPlaybook(t, "cleanup.yml").wantSuccess().wantChanged(allNodes...)
	for _, m := range w.nodes {
		m.Must(t, `test "$(grep ^ssh- .ssh/authorized_keys)" = '`+w.keys["emergency"]+"'")
		w.wantLogin(t, "emergency", m.Name, true)
		w.wantLogin(t, "alice", m.Name, true)
	}
}

func (w *world) runAgain(t *testing.T) {
	before := w.readState(t)
	w.runPlaybook(t, "site.yml"+withEmergencyKey).wantSuccess().wantChanged()
	w.runPlaybook(t, "site.yml --check").wantSuccess().wantChanged()
	if after := w.readState(t); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

// changeEverything replaces the master by node3 as a candidate, and gives it to Dana. Bob leaves.
func (w *world) changeEverything(t *testing.T) {
	w.write(t, "group_vars/rolekey.yml", "rolekey_candidates: [node2.example.com, node3.example.com, node4.example.com]")
	w.write(t, "host_vars/node1.example.com.yml", "{rolekey_master_capable: false, rolekey_tags: [db]}")
	w.write(t, "host_vars/node3.example.com.yml", "rolekey_tags: [app]")
	w.write(t, "team.toml", w.formatPerson("alice")+w.formatPerson("dana")+"on = ['tag:db']\n")
	w.write(t, "grants.toml", grants+"# No node has this tag.\n")
	before := w.readState(t)
	check := w.runPlaybook(t, "site.yml --check"+noInstall).wantSuccess()
	if after := w.readState(t); after != before {
		t.Errorf("before the check:\n%s\nafter it:\n%s", before, after)
	}

	w.failOverBefore(t, w.nodes[1], "cluster admin apply", "node4", "")
	run := w.runPlaybook(t, "site.yml"+noInstall).wantSuccess().
		wantOutput("Run rolekey node promote node3", "Move the master role to node2", "Run rolekey node demote node1")
	if said, done := check.listChangedTasks(), run.listChangedTasks(); !slices.Equal(said, done) || !slices.Contains(done, "Apply grants.toml") {
		t.Errorf("the check said %q, and the run did %q", said, done)
	}
	w.nodes[3].Must(t, "gnt-cluster master-ping")
	w.wantNodes(t, "node1 false false [db]", "node2 true true []", "node3 true true [app]", "node4 true true []")
	w.wantLogin(t, "bob", "node2", false)
	w.wantLogin(t, "dana", "node1", true)
	w.wantLogin(t, "dana", "node2", false)
}

// noticeRemovedNode removes Dana while node3 cannot follow.
func (w *world) noticeRemovedNode(t *testing.T) {
	w.ask(t, "gnt-node remove node1")
	w.nodes[0].Await(t, `noded status --json | grep '"state": "removed"'`)
	w.nodes[0].Write(t, ".ssh/authorized_keys2", w.keys["alice"]+"\n", 0o600)
	w.nodes[2].Must(t, "systemctl stop rolekey-noded")
	w.write(t, "team.toml", w.formatPerson("alice"))
	w.runPlaybook(t, "site.yml --limit 'node1*,node2*'"+noInstall).wantFailed("node1", "node2").wantChanged("node1").
		wantOutput("This node was removed from its cluster", "admin apply", "has exited with 3", "node3.example.com")
	w.nodes[2].Must(t, "systemctl start rolekey-noded")
}

// refuseSecondCluster makes node1 a clean machine and the first candidate. Of the other hosts, one is
// unreachable, one is in another cluster, and one is left out.
func (w *world) refuseSecondCluster(t *testing.T) {
	w.nodes[0].Must(t, "noded leave --yes")
	w.write(t, "host_vars/node2.example.com.yml", "ansible_port: 2222")
	w.runPlaybook(t, "site.yml --limit 'node1*,node3*'"+noInstall+
		" -e '{rolekey_cluster_name: other.example.com, rolekey_master_capable: true, rolekey_candidates: [node1.example.com, node2.example.com]}'").
		wantFailed("node1", "node3").wantChanged().
		wantOutput("a node of another cluster, cluster.example.com", "No cluster is created, because these hosts may be in one")
	w.nodes[0].Must(t, `noded status --json | grep '"state": "none"'`)
}

// joinWithLimit adds node1 again, which was in a scope and so stays not master capable. Ansible still cannot reach the first candidate.
func (w *world) joinWithLimit(t *testing.T) {
	w.write(t, "next.toml", w.formatPerson("alice")+"from = ['node:node1']\n")
	w.write(t, "next.yml", strings.Replace(w.admin.Must(t, "cat site.yml"), "team.toml", "next.toml", 1))
	w.runPlaybook(t, "next.yml --check --limit 'node1*' -e rolekey_fail_on_pending=false"+noInstall).wantSuccess().wantOutput("would join", "The plan assumes")
	w.failOverBefore(t, w.nodes[3], "node add", "node2", `/usr/sbin/rolekey "$@" >/dev/null; exit 4`)                                   // committed, and not confirmed
	w.nodes[0].Write(t, "/usr/local/sbin/noded", "#!/bin/sh -e\n/usr/sbin/noded \"$@\"\n[ $1 != join ] || { rm $0; exit 3; }\n", 0o755) // as if the master had not called
	w.runPlaybook(t, "site.yml --limit 'node1*' -vvv -e rolekey_fail_on_pending=false -e rolekey_master_capable=true"+noInstall).
		wantSuccess().wantChanged("node1").wantOutput("Apply grants.toml", "node1.example.com is or was in a scope", "Set rolekey_master_capable: false").
		wantOutput("Report what is not in force", "noded join", "has exited with 3")
	w.nodes[1].Must(t, "gnt-cluster master-ping")
	w.wantNodes(t, "node1 false false [db]", "node2 true true []", "node3 true true [app]", "node4 true true []")
}

// declineQuestion has a command ask, while Ansible's ssh gives it a terminal.
func (w *world) declineQuestion(t *testing.T) {
	w.write(t, "ask.yml", `
- hosts: node4.example.com
  remote_user: root
  gather_facts: false
  tasks:
    - ansible.builtin.include_role: {name: rolekey, tasks_from: run}
      vars:
        _rolekey_title: Ask
        _rolekey_argv: [rolekey, node, modify, --on-master, --master-capable=yes, node1]
        _rolekey_on: node4.example.com
`)
	w.runPlaybook(t, "ask.yml -e ansible_pipelining=false").wantFailed("node4").wantOutput("Declined; nothing was changed")
}

// replaceOwnKey replaces the key of Ansible's session: by one that its ssh has, and then by one that it lacks.
func (w *world) replaceOwnKey(t *testing.T) {
	const args = "site.yml --limit 'node2*' -e rolekey_fail_on_pending=false" + noInstall
	w.write(t, "host_vars/node2.example.com.yml", "{}")
	for _, name := range []string{".ssh/id_ecdsa", "token"} {
		w.keys[name] = strings.TrimSpace(w.admin.Must(t, "ssh-keygen -q -t ecdsa -N '' -f "+name+" && cat "+name+".pub"))
	}
	w.keys["alice"] = w.keys[".ssh/id_ecdsa"]
	w.write(t, "team.toml", w.formatPerson("alice"))
	w.runPlaybook(t, args).wantSuccess().wantChanged("node2").wantOutput("Log in again", "Wait for the job of the interrupted command] ", "changed: [", "Apply team.toml", "Apply grants.toml")
	w.wantLogin(t, "alice", "node2", false)

	w.keys["alice"] = w.keys["token"]
	w.write(t, "team.toml", w.formatPerson("alice"))
	w.runPlaybook(t, args).wantFailed("node2").wantOutput("cannot log in again")
	w.wantLogin(t, "token", "node2", true)
}
