package packages

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

const (
	stateDir       = "/var/lib/rolekey"
	restartMasterd = "systemctl restart rolekey-masterd"
)

// losingCluster is a cluster whose nodes lose directories while their daemons run.
type losingCluster struct {
	*testing.T
	all []*machines.Machine
}

// TestLostFoldersGetWorkingRemedies deletes directories under the package's units, and runs the steps
// that verify or noded check prints. The parts build on each other: the cluster has three candidates
// at first, then two, and then one.
func TestLostFoldersGetWorkingRemedies(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb := machines.Deb(t)
	all := machines.Debian13.Start(t, "node1", "node2", "node3").Machines
	key := all[0].Must(t, "ssh-keygen -qt ed25519 -N '' -f alice && cat alice")
	for _, m := range all {
		m.Install(t, deb)
		m.Must(t, "(umask 77; cat >alice) && ssh-keygen -yf alice >alice.pub", key)
	}

	all[0].Must(t, "gnt-cluster init cluster.example.com --recovery-recipient alice.pub && gnt-cluster admin add alice --ssh-key alice.pub")
	recovery := all[0].Must(t, "base64 "+stateDir+"/recovery-*.age")
	for i, m := range all {
		m.Must(t, "base64 -d >recovery.age", recovery)
		if i > 0 {
			m.Must(t, "noded join -", all[0].Must(t, "gnt-node add "+m.Name+".example.com"))
		}
	}

	for _, part := range []struct {
		name string
		run  func(losingCluster)
	}{
		{"follower", losingCluster.loseOnFollower},
		{"master", losingCluster.loseOnMaster},
		{"regular node", losingCluster.loseOnRegularNode},
		{"only voter", losingCluster.loseOnOnlyVoter},
		{"only candidate", losingCluster.loseOnOnlyCandidate},
		{"leave", losingCluster.leaveAfterWipe},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(losingCluster{t, all}) }) {
			return
		}
	}
}

// findMaster waits for a master, and returns it.
func (c losingCluster) findMaster() *machines.Machine {
	c.Helper()
	var name string
	for _, m := range c.all {
		// A machine that is in no cluster knows no master.
		name = m.Await(c.T, "gnt-cluster getmaster || [ $? = 5 ]")
		if name != "" {
			break
		}
	}

	i := slices.IndexFunc(c.all, func(m *machines.Machine) bool { return strings.HasPrefix(name, m.Name+".") })
	if i < 0 {
		c.Fatalf("the master is %q, want one of the machines", name)
	}
	return c.all[i]
}

// findOther returns the last node with the given role, as "gnt-node list" prints it.
func (c losingCluster) findOther(role string) *machines.Machine {
	c.Helper()
	list := c.findMaster().Must(c.T, "gnt-node list --no-headers --separator=' ' -o name,role")
	for _, m := range slices.Backward(c.all) {
		if strings.Contains(list, m.Name+".example.com "+role+"\n") {
			return m
		}
	}
	c.Fatalf("no node is %s:\n%s", role, list)
	return nil
}

// readErrors runs verify or noded check, which must fail, and returns its errors.
func (c losingCluster) readErrors(m *machines.Machine, command string) finding.List {
	c.Helper()
	out := m.Must(c.T, command+" --json; [ $? = 1 ]")
	var reply map[string]json.RawMessage
	member := map[bool]string{true: "report", false: "findings"}[command == "noded check"]
	var found finding.List
	if json.Unmarshal([]byte(out), &reply) != nil || json.Unmarshal(reply[member], &found) != nil {
		c.Fatalf("%s prints %s, want JSON with the member %s", command, out, member)
	}

	found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Severity != finding.Error })
	for _, f := range found {
		c.Logf("%s# %s\n%s", m.Name, command, strings.Join(finding.Reader{}.FormatLines(f), "\n"))
	}
	if len(found) == 0 {
		c.Fatalf("%s prints %s, want an error", command, out)
	}
	return found
}

// wantSteps checks that the commands among steps begin with the given words, in that order.
func (c losingCluster) wantSteps(steps []finding.Remedy, want ...string) {
	c.Helper()
	var got []string
	for _, step := range steps {
		if step.Command != "" {
			got = append(got, step.Command)
		}
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		c.Fatalf("the commands are %q, want %q", got, want)
	}
}

// runSteps runs the printed commands, with values for their placeholders. here is the machine for a step
// that names no node. A join token goes from one command to the next.
func (c losingCluster) runSteps(here *machines.Machine, steps []finding.Remedy) {
	c.Helper()
	values := strings.NewReplacer("FILE", "cluster.backup", "KEY", "alice.pub", "IDENTITY", "alice", "RECOVERY", "recovery.age")
	input := ""
	for _, step := range steps {
		m := here
		if step.Where == finding.Cluster {
			m = c.findMaster()
		} else if i := slices.IndexFunc(c.all, func(m *machines.Machine) bool { return step.Node == m.Name+".example.com" }); i >= 0 {
			m = c.all[i]
		}

		switch command := values.Replace(step.Command); {
		case command == "systemctl reboot":
			m.Reboot(c.T)
		case strings.HasPrefix(command, "gnt-cluster restore"):
			m.Must(c.T, command, "y\n")
		default:
			// A change is incomplete while a node cannot store it.
			input = m.Must(c.T, command+" || [ $? = 3 ]", input)
		}
	}
}

// wantHealth checks that the cluster has the given number of candidates, that verify is clean, and that
// alice can log in everywhere.
func (c losingCluster) wantHealth(candidates int) {
	c.Helper()
	master := c.findMaster()
	master.Await(c.T, fmt.Sprintf("[ $(gnt-node list --no-headers -o role | grep -c master) = %d ]", candidates))
	master.MustWhenIdle(c.T, "gnt-cluster verify")
	for _, m := range c.all {
		m.Must(c.T, "noded check && "+logInLocally)
	}
}

const logInLocally = "ssh -F none -i alice -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null localhost true"

// loseAndMend deletes a path on m, and runs the steps of verify's first error, which must begin with the
// given commands. A wiped node must have no other error.
func (c losingCluster) loseAndMend(m *machines.Machine, path string, commands ...string) {
	c.Helper()
	m.Must(c.T, "rm -r "+path)
	checked := c.readErrors(m, "noded check")
	found := c.readErrors(c.findMaster(), "gnt-cluster verify")
	if path == stateDir && len(checked)+len(found) != 2 {
		c.Errorf("got %d errors from noded check and %d from verify, want one each", len(checked), len(found))
	}

	// noded check must name the same restart, after the same first step.
	for i, command := range commands {
		isShared := i == 0 || strings.HasPrefix(command, "systemctl")
		if isShared && !slices.ContainsFunc(checked[0].Remedies, func(r finding.Remedy) bool { return strings.HasPrefix(r.Command, command) }) {
			c.Errorf("noded check advises %+v, want %q", checked[0].Remedies, command)
		}
	}

	c.wantSteps(found[0].Remedies, commands...)
	c.runSteps(m, found[0].Remedies)
}

// The beginnings of the advised commands.
const (
	stepBackup   = "gnt-cluster backup"
	stepFailover = "gnt-cluster master-failover"
	stepRepair   = "gnt-cluster verify --repair"
	stepReboot   = "systemctl reboot"
	stepReadd    = "gnt-node add --readd"
	stepJoin     = "noded join"
	stepRestore  = "gnt-cluster restore"
	stepLeave    = "noded leave"
)

func (c losingCluster) loseOnFollower() {
	c.wantHealth(3)

	// The master demotes the follower in order to give it new keys, and cannot promote it again.
	m, master := c.findOther("master-candidate"), c.findMaster()
	m.Must(c.T, "rm -r "+stateDir+"/masterd")
	c.wantSteps(c.readErrors(m, "noded check")[0].Remedies[:1], stepBackup)
	master.Await(c.T, "gnt-node list --no-headers -o role | grep regular")
	master.Must(c.T, "! gnt-cluster verify --repair >said 2>&1 && grep 'not promoted.*"+restartMasterd+"' said || ! cat said")
	c.wantSteps(c.readErrors(m, "noded check")[0].Remedies, restartMasterd)

	steps := c.readErrors(master, "gnt-cluster verify")[0].Remedies[:2]
	c.wantSteps(steps, restartMasterd, stepRepair)
	c.runSteps(m, steps)
	c.wantHealth(3)

	c.loseAndMend(m, stateDir, stepBackup, stepReboot, stepReadd, stepJoin)
	c.wantHealth(3)
}

func (c losingCluster) loseOnMaster() {
	c.loseAndMend(c.findMaster(), stateDir+"/masterd", stepBackup, stepFailover, restartMasterd, stepRepair)
	c.wantHealth(3)
	c.loseAndMend(c.findMaster(), stateDir+"/masterd/snapshots", stepBackup, stepFailover, stepRepair)
	c.wantHealth(3)
	c.loseAndMend(c.findMaster(), stateDir, stepBackup, stepFailover, stepReboot, stepReadd, stepJoin)
	c.wantHealth(3)
}

// shrinkPool demotes a follower, so that the given number of candidates is left.
func (c losingCluster) shrinkPool(size int) {
	c.Helper()
	c.findMaster().Must(c.T, fmt.Sprintf("gnt-cluster modify --candidate-pool-size %d && gnt-node demote %s", size, c.findOther("master-candidate").Name))
	c.wantHealth(size)
}

func (c losingCluster) loseOnRegularNode() {
	c.shrinkPool(2)
	m := c.findOther("regular")

	// The restart of noded creates the directory again, but not in masterd's sandbox.
	m.Must(c.T, "rm -r "+stateDir+"/masterd && systemctl restart rolekey-noded")
	m.AwaitIdle(c.T)
	c.findMaster().Must(c.T, "! gnt-node promote "+m.Name+" >said 2>&1 && grep '"+restartMasterd+"' said || ! cat said")
	c.loseAndMend(m, stateDir+"/masterd", restartMasterd)
	c.wantHealth(2)

	c.loseAndMend(m, stateDir, stepReboot, stepReadd, stepJoin)
	c.wantHealth(2)
}

func (c losingCluster) loseOnOnlyVoter() {
	c.loseAndMend(c.findMaster(), stateDir+"/masterd", stepBackup, stepFailover, restartMasterd, stepRepair)
	c.wantHealth(2)
}

func (c losingCluster) loseOnOnlyCandidate() {
	c.shrinkPool(1)
	m := c.findMaster()
	c.loseAndMend(m, stateDir+"/masterd/snapshots", stepBackup, stepRestore, stepLeave, stepRestore)
	c.wantHealth(1)
	c.loseAndMend(m, stateDir, stepBackup, stepRestore, stepLeave, stepReboot, stepRestore)
	c.wantHealth(1)

	// It changes nothing if somebody creates the directories again.
	m.Must(c.T, "rm -r "+stateDir+" && systemd-tmpfiles --create rolekey.conf")
	steps := c.readErrors(m, "noded check")[0].Remedies
	c.wantSteps(steps, stepBackup, stepRestore, stepLeave, stepReboot, stepRestore)
	c.runSteps(m, steps)
	c.wantHealth(1)

	// After a restart of noded alone, masterd still has the last copy.
	m.Must(c.T, "rm -r cluster.backup "+stateDir+" && systemctl restart rolekey-noded")
	rescue := c.readErrors(m, "noded check")[0].Remedies
	c.wantSteps(rescue, stepBackup, restartMasterd)
	c.runSteps(m, slices.Concat(rescue[:1], steps[1:2], rescue[1:], steps[4:]))
	c.wantHealth(1)

	// If the restart is left out, the restore and noded check name it.
	m.Must(c.T, "rm -r "+stateDir+"/masterd")
	steps = c.readErrors(m, "noded check")[0].Remedies
	c.wantSteps(steps, stepBackup, stepRestore, stepLeave, restartMasterd, stepRestore)
	c.runSteps(m, steps[:3])
	m.Must(c.T, "! gnt-cluster restore cluster.backup --identity alice --recovery-key recovery.age --dry-run >said 2>&1 && grep '"+restartMasterd+"' said || ! cat said")
	c.wantSteps(c.readErrors(m, "noded check")[0].Remedies, restartMasterd)
	c.runSteps(m, steps[3:])
	c.wantHealth(1)
}

// leaveAfterWipe checks that a wiped node can delete the people's keys, before and after its restart.
func (c losingCluster) leaveAfterWipe() {
	master := c.findMaster()
	others := slices.DeleteFunc(slices.Clone(c.all), func(m *machines.Machine) bool { return m == master })
	for i, then := range []string{"true", "systemctl restart rolekey-noded"} {
		others[i].Must(c.T, "rm -r "+stateDir+" && "+then+" && "+logInLocally)
		others[i].Must(c.T, "noded leave --yes --delete-admin-keys")
		others[i].Must(c.T, logInLocally+" 2>&1 | grep 'Permission denied'")

		for _, f := range c.readErrors(others[i], "noded check") {
			c.runSteps(others[i], f.Remedies)
		}
		others[i].Must(c.T, "noded check")
	}
}
