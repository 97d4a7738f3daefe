package packages

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/machines"
)

// TestG4Logins: within its unit, noded identifies connections by the journal, ends what a removed
// person has left running, and audits all of it. The parts build on each other.
func TestG4Logins(t *testing.T) {
	t.Parallel()
	machines.OnSupported(t, func(t *testing.T, system machines.System) {
		deb := machines.Deb(t)
		m := system.Start(t, "node1").Machines[0]
		m.Install(t, deb)
		m.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key")
		m.Must(t, `set -e; for p in alice bob carol; do ssh-keygen -q -t ed25519 -N '' -f $p; gnt-cluster admin add $p --ssh-key $p.pub; done`)
		_ = t.Run("journal", func(t *testing.T) { identifyByJournal(t, m) }) &&
			t.Run("leftovers", func(t *testing.T) { killLeftovers(t, m) }) &&
			t.Run("socket", func(t *testing.T) { activateBySocket(t, m) })
	})
}

// sshAs returns the start of a command that logs in with a person's key.
func sshAs(person string) string {
	return "ssh -F /dev/null -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o LogLevel=ERROR -i " + person + " root@192.0.2.11 "
}

// openIdle opens a shared connection, and removes the file in which sshd names its key.
func openIdle(t *testing.T, m *machines.Machine, person string) {
	t.Helper()
	ssh := sshAs(person) + "-S " + person + ".sock "
	m.Must(t, ssh+"-M -N -f >/dev/null 2>&1 && "+ssh+`'rm $SSH_USER_AUTH'`)
}

// listPeople returns the sorted names of those who are connected.
func listPeople(t *testing.T, m *machines.Machine) string {
	t.Helper()
	var list wire.Sessions
	if err := json.Unmarshal([]byte(m.Must(t, "gnt-cluster sessions --json")), &list); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, s := range list.Sessions {
		names = append(names, s.DescribeOwner())
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// awaitAudit waits for a line of an act about a person, and returns all such lines.
func awaitAudit(t *testing.T, m *machines.Machine, act, person string) string {
	t.Helper()
	return m.Await(t, `grep '"act":"`+act+`".*"person":"`+person+`"' /var/log/rolekey/noded-audit.log`)
}

// identifyByJournal: only the journal can tell these connections apart. One began while noded was stopped.
func identifyByJournal(t *testing.T, m *machines.Machine) {
	openIdle(t, m, "alice")
	awaitAudit(t, m, "ssh_login", "alice")
	m.Must(t, "systemctl stop rolekey-noded")
	openIdle(t, m, "bob")
	m.Must(t, "systemctl start rolekey-noded")
	m.Await(t, "gnt-cluster sessions")
	if got := listPeople(t, m); got != "person alice, person bob" {
		t.Fatalf("connected: %s", got)
	}
	m.Must(t, "gnt-cluster admin remove bob")
	if got := listPeople(t, m); got != "person alice" {
		t.Errorf("connected after the removal: %s", got)
	}
	key := strings.Fields(m.Must(t, "ssh-keygen -l -f bob.pub"))[1]
	for _, act := range []string{"ssh_login", "sessions_ended"} {
		if line := awaitAudit(t, m, act, "bob"); !strings.Contains(line, key) || !strings.Contains(line, `"remote":"192.0.2.11:`) {
			t.Errorf("the audit log has %s", line)
		}
	}
	if lines := awaitAudit(t, m, "person_changed", "bob"); !strings.Contains(lines, `"op":"added"`) || !strings.Contains(lines, `"op":"removed"`) {
		t.Errorf("the audit log has %s", lines)
	}
	if lines := awaitAudit(t, m, "ssh_login", "alice"); strings.Count(lines, "\n") != 1 {
		t.Errorf("after a restart, one login has the lines %s", lines)
	}
}

// killLeftovers: carol has logged out before her removal, and one of her programs ignores SIGTERM.
func killLeftovers(t *testing.T, m *machines.Machine) {
	m.Must(t, sshAs("carol")+`'trap "" TERM; nohup sleep 7001 >/dev/null 2>&1 &'`)
	m.Must(t, sshAs("alice")+`'nohup sleep 7002 >/dev/null 2>&1 &'`)
	m.Must(t, "systemctl restart rolekey-noded")
	m.Await(t, "gnt-cluster sessions")
	if r, err := m.Run(t.Context(), "gnt-cluster admin remove carol 2>&1"); err != nil || r.Code != 3 || !strings.Contains(r.Stdout, "sleep (") {
		t.Fatalf("the removal: %+v, %v", r, err)
	}
	m.Must(t, "gnt-cluster admin remove carol --kill-processes --dry-run 2>&1 | grep sleep && pgrep -fx 'sleep 7001'")
	m.Must(t, "gnt-cluster admin remove carol --kill-processes && ! pgrep -fx 'sleep 7001' && pgrep -fx 'sleep 7002'")
	awaitAudit(t, m, "processes_ended", "carol")
}

// activateBySocket: systemd starts an sshd for each connection on Debian 11, and one for all later.
func activateBySocket(t *testing.T, m *machines.Machine) {
	m.Must(t, "systemctl stop ssh.service && mkdir -p /run/sshd && systemctl start ssh.socket && gnt-cluster admin add carol --ssh-key carol.pub")
	openIdle(t, m, "carol")
	m.Await(t, "gnt-cluster sessions | grep 'person carol'")
	m.Must(t, "gnt-cluster admin remove carol")
	if got := listPeople(t, m); got != "person alice" {
		t.Errorf("connected after the removal: %s", got)
	}
}
