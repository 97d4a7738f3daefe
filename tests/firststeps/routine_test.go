package firststeps

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
)

var (
	clusterProgram = regexp.MustCompile(`\bgnt-(cluster|node) `)
	machineEntry   = regexp.MustCompile(`machine-[0-9a-f]+`)
)

// addVia turns a command for the master into one for the workstation, as nodes.rst describes.
func addVia(command string) string {
	return clusterProgram.ReplaceAllString(command, "${0}--via=node1,node2,node3 ")
}

// doRoutineWork follows the other guides on the tutorial's cluster. Alice stays at her workstation,
// and has only her managed key. At the end, the cluster has the same nodes and master as at the start.
func (n *newcomer) doRoutineWork() {
	n.at["admin"].Must(n.T, "mkdir safe && mv .ssh/emergency safe")

	for _, task := range []struct {
		name string
		run  func(*newcomer)
	}{
		{"configure ssh", (*newcomer).configureSSH},
		{"daily backup", (*newcomer).fetchDailyBackup},
		{"add a machine", (*newcomer).addMachine},
		{"reboot a machine", func(n *newcomer) { n.rebootMachine("node3") }},
		{"reinstall a machine", (*newcomer).reinstallMachine},
		{"colleague joins and leaves", (*newcomer).addAndRemoveColleague},
		{"retire a machine", (*newcomer).retireMachine},
		{"jobs after a failover", (*newcomer).runJobsAfterFailover},
		{"reboot the master", func(n *newcomer) { n.rebootMachine(n.findMaster()) }},
	} {
		n.Run(task.name, func(t *testing.T) { task.run(&newcomer{T: t, at: n.at}) })
	}

	if n.findMaster() != "node1" {
		n.followSection("nodes.rst", "Move the master role", "node2", "node1")
	}
	n.wantHealthyCluster()
	n.at["admin"].Must(n.T, "mv safe/emergency .ssh")
}

// typeAtWorkstation runs a command on Alice's terminal, and returns the screen. Another exit code
// does not end the test, so that one run finds all faults.
func (n *newcomer) typeAtWorkstation(code int, command string) string {
	n.Helper()
	began := time.Now()
	line := withAskpass + "TERM=vt100 script -qefc " + safetext.QuoteWordAlways(command) + " /run/screen"
	r := machines.Runner{Limit: 2 * time.Minute}.RunCommand(n.T, n.at["admin"], line)

	screen := renderScreen(r.Stdout)
	n.Logf("admin$ %s    (%.1f s)\n%s", command, time.Since(began).Seconds(), screen)
	if r.Code != code {
		n.Errorf("%s exits with %d, want %d", command, r.Code, code)
	}
	return screen
}

// readSteps returns the commands of a section. names has pairs of a name on the page and its replacement.
func (n *newcomer) readSteps(page, title string, names ...string) []kit.Step {
	n.Helper()
	steps, err := kit.Commands(strings.NewReplacer(names...).Replace(read(n.T, "../../docs/"+page)), title)
	if err != nil {
		n.Fatal(err)
	}
	return steps
}

func (n *newcomer) followSection(page, title string, names ...string) {
	n.Helper()
	n.followRemotely(n.readSteps(page, title, names...))
}

// followRemotely types steps at the workstation: those for the master with --via, and those for a
// node with ssh. A step takes a join token or an entry's ID from the screen of the step before it.
func (n *newcomer) followRemotely(steps []kit.Step) {
	n.Helper()
	var screen string
	for _, s := range steps {
		command := machineEntry.ReplaceAllString(s.Command, machineEntry.FindString(screen))
		if s.Where == "master" {
			command = addVia(command)
		} else if s.Where != "admin" {
			command = "ssh root@" + s.Where + ".example.com " + safetext.QuoteWordAlways(command)
		}
		if s.Command == "noded join -" {
			command = "echo " + joinToken.FindString(screen) + " | " + command
		}

		if s.Repeat {
			n.at["admin"].AwaitIdle(n.T)
			n.at["admin"].Await(n.T, command)
		}
		screen = n.typeAtWorkstation(0, command)
		if s.Output != "" && !matchesOutput(s.Output, screen) {
			n.Errorf("%s printed\n%s\nbut the guide shows\n%s", command, screen, s.Output)
		}
	}
}

func (n *newcomer) findMaster() string {
	n.Helper()
	return strings.TrimSuffix(n.at["admin"].Must(n.T, addVia("gnt-cluster getmaster")), ".example.com\n")
}

// dismissKnownCA dismisses the notices that a former candidate knows the key of the cluster's CA. The
// tutorial's cluster has them because it has a user of the remote API.
func (n *newcomer) dismissKnownCA() {
	n.Helper()
	var list wire.Remaining
	if err := json.Unmarshal([]byte(n.at["admin"].Must(n.T, addVia("gnt-cluster remaining --json"))), &list); err != nil {
		n.Fatal(err)
	}

	for _, e := range list.Remaining {
		if e.Reason == remaining.KnownClusterCA {
			n.at["admin"].Must(n.T, addVia(remaining.FormatDismissal(e.ID)))
		}
	}
}

func (n *newcomer) wantHealthyCluster() {
	n.Helper()
	n.at["admin"].AwaitIdle(n.T)
	n.dismissKnownCA()
	screen := n.typeAtWorkstation(0, addVia("gnt-cluster verify && gnt-cluster status"))
	if want := "... All is well. ... Remaining access: none ... Emergency key: on all nodes ..."; !matchesOutput(want, screen) {
		n.Errorf("got\n%s\nwant %s", screen, want)
	}
}

const includeLine = "Include cluster.example.com.conf"

// configureSSH also checks that an export that fails leaves the logins working.
func (n *newcomer) configureSSH() {
	n.followSection("ssh.rst", "From your workstation")
	n.at["admin"].Must(n.T, "sed -i '1i "+includeLine+"' .ssh/config")

	for _, s := range n.readSteps("ssh.rst", "From your workstation", "--via", "--mistyped") {
		n.at["admin"].Must(n.T, "! { "+s.Command+"; }")
	}
	n.wantConfiguredLogin("node3")
}

func (n *newcomer) wantConfiguredLogin(node string) {
	n.Helper()
	n.typeAtWorkstation(0, "ssh -G "+node+" | grep -x 'stricthostkeychecking true' && ssh -o BatchMode=yes "+node+" true")
}

// deletePersonalKey deletes the line with which a machine was installed, by the tutorial's command.
func (n *newcomer) deletePersonalKey(node string) {
	steps := n.readSteps("getting-started.rst", "Give the team access", "node2", node)
	n.followRemotely(slices.DeleteFunc(steps, func(s kit.Step) bool { return s.Where != node }))
}

// addMachine adds node4, and refreshes the SSH configuration by the commands at the top of that file.
func (n *newcomer) addMachine() {
	n.at["node4"].Must(n.T, "apt-get install -qq ./rolekey_*.deb")
	n.followSection("nodes.rst", "Add a node", "node2", "node4")
	n.followSection("nodes.rst", "At the console", "node2", "node4")
	n.deletePersonalKey("node4")

	for command := range strings.Lines(n.at["admin"].Must(n.T, "grep -o 'gnt-cluster .*' .ssh/cluster.example.com.conf")) {
		n.typeAtWorkstation(0, addVia(strings.TrimSpace(command)))
	}
	n.wantConfiguredLogin("node4")
	n.wantHealthyCluster()
}

func (n *newcomer) rebootMachine(node string) {
	n.at[node].Reboot(n.T)
	n.followSection("nodes.rst", "Reboot a machine")
	n.wantConfiguredLogin(node)
}

// reinstallMachine leaves node2 with new host keys, a fresh package and Alice's personal key, and adds
// it again.
func (n *newcomer) reinstallMachine() {
	n.at["node2"].Must(n.T, `set -e; key=$(cat)
		systemctl stop rolekey-noded rolekey-masterd
		rm -rf /var/lib/rolekey /run/rolekey* /etc/ssh/ssh_host_* /etc/ssh/*.d/*rolekey* .ssh/*
		dpkg --purge rolekey
		echo "$key" >.ssh/authorized_keys
		ssh-keygen -A
		systemctl restart ssh
		apt-get install -qq ./rolekey_*.deb`, n.at["admin"].Must(n.T, "cat .ssh/id_ed25519.pub"))
	n.want(n.typeAtWorkstation(255, "ssh node2 true"), "Host key verification failed")

	n.followSection("nodes.rst", "Reinstall a machine")
	n.deletePersonalKey("node2")
	n.followSection("ssh.rst", "From your workstation")
	n.wantConfiguredLogin("node2")
	n.wantHealthyCluster()
}

// addAndRemoveColleague gives Carol an account on the workstation, with only her key and the files of
// the runbook.
func (n *newcomer) addAndRemoveColleague() {
	const asCarol = "runuser -u carol -- ssh -o BatchMode=yes node3 true"
	steps := n.readSteps("runbooks.rst", "Runbook: people join and leave", "alice", "carol", "bob", "carol")
	removal := slices.IndexFunc(steps, func(s kit.Step) bool { return strings.Contains(s.Command, "admin remove") })
	if removal < 0 {
		n.Fatalf("got the steps %v, want admin remove among them", steps)
	}

	n.at["admin"].Must(n.T, "useradd -m carol && ssh-keygen -q -t ed25519 -N '' -f carol")
	n.followRemotely(steps[:removal])
	n.typeAtWorkstation(0, "d=~carol/.ssh && mkdir $d && cp cluster*.conf cluster*.known_hosts $d && cp carol $d/id_ed25519 && "+
		"echo "+includeLine+" >$d/config && chown -R carol $d && "+asCarol)

	n.followRemotely(steps[removal:])
	n.refused("admin", asCarol)

	// Carol had the only recipient key, so the status warns until its advice is followed.
	n.want(n.typeAtWorkstation(3, "gnt-cluster status --via node1"), "gnt-cluster admin modify NAME --recipient KEY")
	n.typeAtWorkstation(0, "gnt-cluster admin modify alice --recipient .ssh/id_ed25519.pub --via node1")
}

func (n *newcomer) retireMachine() {
	n.followSection("nodes.rst", "Remove a node", "node3", "node4")
	n.refused("admin", "ssh -o BatchMode=yes node4 true")
	n.typeAtWorkstation(0, "ssh -i safe/emergency node4 true")
	n.wantHealthyCluster()
}

// runJobsAfterFailover moves the master role as a hint advises. The backup and the monitoring command
// then work, also while the former master is down.
func (n *newcomer) runJobsAfterFailover() {
	page := strings.ReplaceAll(read(n.T, "../../docs/monitoring.rst"), "\n", " ")
	monitor := regexp.MustCompile("gnt-cluster status --via [^`]+").FindString(page)

	refusal := n.typeAtWorkstation(1, addVia("gnt-node modify --offline=yes node1"))
	n.want(strings.Join(strings.Fields(refusal), " "), n.readSteps("nodes.rst", "Move the master role", "--to node2", "--to NODE")[0].Command)
	n.followSection("nodes.rst", "Move the master role")

	n.at["admin"].AwaitIdle(n.T)
	n.runCronLine()
	n.want(n.typeAtWorkstation(0, monitor), "All is well")

	n.at["node1"].Must(n.T, "systemctl stop "+nodeUnits)
	defer n.at["admin"].AwaitIdle(n.T)
	defer n.at["node1"].Must(n.T, "systemctl start "+nodeUnits)
	n.runCronLine()
	n.Log(n.at["admin"].Await(n.T, "! "+monitor+" >report && grep -q '2 of 3' report && cat report"))
}
