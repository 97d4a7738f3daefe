package layouts

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// layout is what a system does differently from Debian.
type layout struct {
	name    string
	system  machines.System
	script  string                              // arranges each machine before it gets Rolekey
	install func(*testing.T, *machines.Machine) // installs and starts Rolekey
	steps   []step                              // build on each other
}

type step struct {
	name string
	run  func(site)
}

var layouts = []layout{
	{"ubuntu-ec2", machines.Debian13, ubuntuOnEC2, installDeb, []step{
		{"disable_root", site.enableRootLogin},
		{"key command", site.dismissKeyCommand},
		{"removal", site.removePerson},
		{"idle socket", site.bootWithIdleSocket},
		{"key command stays", site.keepKeyCommand},
		{"key file in SSHD_OPTS", site.setKeyFileByOption},
	}},
	{"rhel8", machines.Debian11.With("rpm"), rhel + rhel8, installRPM, rhelSteps},
	{"rhel9", machines.Debian12.With("rpm"), rhel + rhel9, installRPM, rhelSteps},
	{"proxmox", machines.Debian13, proxmox, installDeb, []step{
		{"replaced link", site.replaceLink},
		{"block behind the link", site.copyBlockBehindLink},
		{"removal", site.removePerson},
	}},
	{"arm64", machines.Debian13, "", installARM64, []step{
		{"removal", site.removePerson},
		{"as master", site.moveMasterToARM64},
	}},
}

// TestLayouts runs a cluster of two candidates with each layout.
func TestLayouts(t *testing.T) {
	suite.Require(t, suite.Systems)
	for _, l := range layouts {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			s := startSite(t, l)
			for i, step := range l.steps {
				t.Run(step.name, func(t *testing.T) {
					step.run(site{t, s.master, s.node, fmt.Sprint("person", i)})
				})
			}
		})
	}
}

// site is a cluster during one step. People log in from the master to the node. alice is an
// administrator throughout.
type site struct {
	t            *testing.T
	master, node *machines.Machine
	person       string // a name for this step alone; commands have it in $p
}

func startSite(t *testing.T, l layout) site {
	set := l.system.Start(t, "node1", "node2")
	for _, m := range set.Machines {
		m.Must(t, "set -e\n"+l.script)
		l.install(t, m)
	}
	s := site{t, set.Machines[0], set.Machines[1], "alice"}
	s.master.Must(t, "gnt-cluster init cluster.example.com --no-recovery-key")
	s.node.Must(t, "noded join -", s.master.Must(t, "gnt-node add node2.example.com"))
	s.master.AwaitIdle(t)
	s.addPerson()
	return s
}

func installDeb(t *testing.T, m *machines.Machine) { m.Install(t, machines.Deb(t)) }

// copyFile copies a file of the host to a machine.
func copyFile(t *testing.T, m *machines.Machine, from, to string) {
	t.Helper()
	content, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	m.Write(t, to, string(content), 0o755)
}

// shell defines what the commands use. Without -F, ssh would offer the master's own key, too.
const shell = `exec 2>&1
ssh="ssh -F /dev/null -o BatchMode=yes -o IdentitiesOnly=yes"
`

// want runs a command, which must end with the code and say all of the texts. It returns the output.
func (s site) want(m *machines.Machine, code int, command string, texts ...string) string {
	s.t.Helper()
	r, err := m.Run(s.t.Context(), "p="+s.person+"\n"+shell+command)
	s.t.Logf("%s# %s\n%s", m.Name, command, r.Stdout)
	if err != nil || r.Code != code {
		s.t.Errorf("exit code %d, want %d (%v)", r.Code, code, err)
	}
	for _, text := range texts {
		if !strings.Contains(r.Stdout, text) {
			s.t.Errorf("the output lacks %q", text)
		}
	}
	return r.Stdout
}

// runRemedy runs on the node the first printed command that matches the pattern, and those that follow it.
func (s site) runRemedy(output, pattern string) {
	s.t.Helper()
	remedy := regexp.MustCompile(`(?m)^    .*` + pattern + `.*(\n    .*)*`).FindString(output)
	if remedy == "" {
		s.t.Fatalf("no remedy has %q", pattern)
	}
	s.want(s.node, 0, "set -e\n"+remedy)
	s.node.AwaitIdle(s.t)
}

func (s site) addPerson() {
	s.t.Helper()
	s.want(s.master, 0, "ssh-keygen -q -t ed25519 -N '' -f $p && gnt-cluster admin add $p --ssh-key $p.pub")
}

// wantHealth checks that neither verify nor the node's own check finds an error.
func (s site) wantHealth() {
	s.t.Helper()
	s.master.AwaitIdle(s.t)
	s.want(s.master, 0, "gnt-cluster verify")
	s.want(s.node, 0, "noded check")
}

// wantRefusal checks that the node refuses the person, and accepts alice.
func (s site) wantRefusal() {
	s.t.Helper()
	s.want(s.master, 255, "$ssh -i $p node2.example.com true", "Permission denied")
	s.want(s.master, 0, "$ssh -i alice node2.example.com true")
}

// removePerson: the person loses the key, a session and a process that an earlier session has left.
// alice's session from the same address goes on.
func (s site) removePerson() {
	s.addPerson()
	s.want(s.master, 0, "$ssh -i $p node2.example.com 'nohup sleep 7000 >/dev/null 2>&1 &'")
	for _, who := range []string{"alice", s.person} {
		scenario.OpenSession(s.t, s.master, who, "-F /dev/null -i "+who+" node2.example.com")
	}
	s.want(s.master, 0, "gnt-cluster admin remove $p --kill-processes",
		"2 of 2 nodes: key removed, sshd refuses it", "Remaining access of "+s.person+": none\n")
	s.wantRefusal()
	s.master.Await(s.t, "! systemctl is-active "+s.person)
	s.want(s.node, 1, "pgrep -fx 'sleep 7000'")
	s.want(s.master, 0, "systemctl is-active alice && systemctl stop alice")
	s.wantHealth()
}
