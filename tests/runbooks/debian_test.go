package runbooks

import (
	"strings"
	"testing"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
)

// prepareWorkstation makes the keys. ssh offers alice's, except to a machine that has a file in
// .ssh/outside, which names the emergency key.
const prepareWorkstation = `set -e
mkdir -p -m 700 .ssh .ssh/outside
printf 'Include outside/*\nStrictHostKeyChecking accept-new\nHost master\nHostName node1\n' >.ssh/config
for key in emergency alice bob carol; do ssh-keygen -q -t ed25519 -N '' -f $key; done
cp alice .ssh/id_ed25519
age-keygen -o age.key
age-keygen -y age.key >age.pub`

// clusterHistory makes a backup of three nodes. After that, a node and a person are added, autolock
// replaces the cluster's CA, and bob is removed.
const clusterHistory = `set -exo pipefail
scp *.pub node1:
ssh node1 gnt-cluster init cluster.example.com --candidate-pool-size 3 --recovery-recipient age.pub
scp 'node1:/var/lib/rolekey/recovery-*.age' recovery.age
for node in node2 node3; do ssh node1 gnt-node add $node.example.com | ssh $node noded join -; done
ssh node1 gnt-cluster admin add alice --ssh-key alice.pub --recipient age.pub
ssh node1 gnt-cluster admin add bob --ssh-key bob.pub
ssh node1 gnt-cluster backup - >cluster.backup

ssh node1 gnt-node add node4.example.com | ssh node4 noded join -
rm .ssh/outside/*
ssh node1 gnt-cluster admin add carol --ssh-key carol.pub
echo only-copy | ssh node1 gnt-cluster secret set pw
printf '[grant.pw]\nto = ["node:node4.example.com"]\nsecret = "pw"\n' | ssh node1 gnt-cluster grants apply -
scp age.key node1:/run/
ssh node1 'gnt-cluster modify --autolock=yes --identity /run/age.key && rm /run/age.key'
ssh -i bob -o IdentitiesOnly=yes node4 true
ssh node1 gnt-cluster admin remove bob`

// eraseRolekey leaves a machine as a new installation of Debian would, apart from its host keys.
const eraseRolekey = `set -e
systemctl stop rolekey-masterd rolekey-noded
rm -rf /var/lib/rolekey /var/log/rolekey /run/rolekey .ssh
dpkg --purge rolekey`

// TestG4AllCandidatesLostOnDebian runs the runbook without any replacement, on machines with the
// package, and from a workstation with only ssh and age.
func TestG4AllCandidatesLostOnDebian(t *testing.T) {
	suite.Require(t, suite.Systems)
	set := machines.Debian13.With("age").Start(t, "node1", "node2", "node3", "node4", "admin")
	deb := machines.Deb(t)
	nodes, admin := set.Machines[:4], set.Machines[4]
	admin.Must(t, prepareWorkstation)
	install := func(m *machines.Machine) {
		m.Write(t, "/root/.ssh/authorized_keys", admin.Must(t, "cat emergency.pub"), 0o600)
		admin.Write(t, "/root/.ssh/outside/"+m.Name, "Host "+m.Name+"\nIdentityFile ~/emergency\n", 0o600)
		m.Install(t, deb)
	}
	for _, m := range nodes {
		install(m)
	}
	admin.Must(t, clusterHistory)
	admin.AwaitIdle(t)
	for _, m := range nodes[:3] {
		m.Must(t, "systemctl kill --signal=KILL rolekey-masterd; systemctl stop rolekey-masterd")
	}
	for _, m := range nodes[:3] {
		m.Must(t, eraseRolekey)
		install(m)
	}

	followOnMachines(t, set, "all candidates lost")

	nodes[3].Must(t, "noded status | grep 'map: *2[.].*fresh' && grep only-copy /var/lib/rolekey/grants/pw/secret")
	for _, m := range nodes {
		scenario.WantRefusal(t, admin, "-i bob "+m.Name)
		for _, key := range []string{"alice", "carol"} {
			admin.Must(t, "ssh -o IdentitiesOnly=yes -i "+key+" "+m.Name+" true")
		}
	}
	nodes[0].Must(t, "gnt-cluster status | grep 'grants confirm node4' && gnt-cluster grants confirm --yes-do-it node4.example.com")
	scenario.AwaitHealth(t, nodes[0])
}

// followOnMachines runs each command of a runbook once. The first machine is the master.
func followOnMachines(t *testing.T, set *machines.Set, title string) {
	t.Helper()
	byPrompt := map[string]*machines.Machine{"master": set.Machines[0]}
	for _, m := range set.Machines {
		byPrompt[m.Name] = m
	}
	admin := byPrompt["admin"]

	for _, s := range readSteps(t, "Runbook: "+title) {
		m := byPrompt[s.Where]
		if s.Repeat {
			m.AwaitIdle(t)
		}
		want := 0
		if strings.Contains(s.Command, incomplete[title]) {
			want = 3
		} else if s.Command == "gnt-cluster verify" {
			want = 1 // root has not confirmed the grants of node4, whose secret the backup lacks
		}

		command := s.Command
		if m != admin {
			command = "ssh " + s.Where + " " + safetext.QuoteWordAlways(command)
		}
		r, err := admin.Run(t.Context(), "set -o pipefail; exec 2>&1; "+command)
		t.Logf("%s# %s\n%s", s.Where, s.Command, r.Stdout)
		if err != nil || r.Code != want {
			t.Fatalf("exit code %d, want %d: %v", r.Code, want, err)
		}

		if entering.MatchString(command) {
			_, receiver, _ := strings.Cut(command, "| ssh ")
			admin.Must(t, "rm .ssh/outside/"+strings.Fields(receiver)[0])
		}
	}
}
