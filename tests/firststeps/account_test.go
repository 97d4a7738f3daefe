package firststeps

import (
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// accountChapters are the sections of shared-account.rst that have commands.
var accountChapters = []string{
	"Prepare the machines", "Create the cluster", "Give the team access", "Configure your SSH client", "Check the cluster",
	"Change the master", "Remove a person",
}

var accountNodes = []string{"node1", "node2", "node3"}

// TestSharedAccount follows the page on machines where root never logs in.
func TestSharedAccount(t *testing.T) {
	suite.Require(t, suite.Systems)
	n := begin(t, machines.Debian13.With("cron", "dbus-user-session", "sudo", "tmux"))
	n.at["admin"].Install(t, machines.ClientDeb(t))
	for _, name := range accountNodes {
		n.at[name].ReplaceRootLogin(t, "deploy")
		n.at[name].Install(t, machines.Deb(t))
	}
	n.at["node2"].Must(t, `printf '[ssh]\nuser = "root"\n' >>/etc/rolekey/noded.toml`) // a setting of its own
	n.followAccountPage()
	for _, c := range []struct {
		name string
		run  func(*newcomer)
	}{
		{"removal", (*newcomer).checkSharedRemoval},
		{"repeated script", (*newcomer).repeatScript},
		{"advice", (*newcomer).checkAccountInAdvice},
		{"unknown master", (*newcomer).exportWithoutMaster},
		{"sudo with a password", (*newcomer).requireSudoPassword},
		{"mistyped account", func(n *newcomer) { n.damageSetting("carol", "s/deploy/deplyo/", "deplyo") }},
		{"lost account", func(n *newcomer) { n.damageSetting("dana", "d", `user = "root"`) }},
		{"root's own key", (*newcomer).drainWithRootKey},
		{"other reach", (*newcomer).allowReach},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(&newcomer{T: t, at: n.at}) })
	}
	for _, name := range accountNodes {
		n.at[name].Must(t, "journalctl -u ssh >log && grep -q 'Accepted publickey for deploy' log && ! grep -E '(for|user) root |ROOT LOGIN' log")
	}
}

func (n *newcomer) followAccountPage() {
	page, laptop := read(n.T, "../../docs/shared-account.rst"), n.at["admin"]
	for _, title := range accountChapters {
		for language, file := range map[string]string{"sh": "prepare.sh", "toml": "team.toml"} {
			if text, err := kit.Block(page, title, language); err == nil {
				laptop.Write(n.T, "/root/"+file, n.keys.Replace(text), 0o644)
			}
		}
		steps, err := kit.Commands(page, title)
		if err != nil {
			n.Fatal(err)
		}
		for len(steps) > 0 {
			steps = n.follow(steps)
		}
		if include, err := kit.Block(page, title, "text"); err == nil {
			laptop.Write(n.T, "/root/.ssh/config", include, 0o600)
			n.at["node1"].AwaitIdle(n.T)
			laptop.Must(n.T, "systemd-run --unit=bob "+formatLogin("/root/bob")+" -tt 'sudo sh -c \"touch /run/bob; exec sleep 7777\"'")
			n.at["node3"].Await(n.T, "test -e /run/bob")
		}
	}
}

// formatLogin returns the command that logs in to node3 with only one key.
func formatLogin(key string) string {
	return "ssh -o IdentitiesOnly=yes -o PreferredAuthentications=publickey -i " + key + " node3"
}

// wantOutput runs a command, whatever its exit code, and checks that it prints the texts.
func (n *newcomer) wantOutput(where, command string, texts ...string) {
	n.Helper()
	out := n.at[where].Must(n.T, "{ "+command+"; } 2>&1; echo exit $?")
	n.Logf("%s# %s\n%s", where, command, out)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			n.Errorf("%s does not print %q", command, text)
		}
	}
}

func (n *newcomer) checkSharedRemoval() {
	n.wantOutput("admin", formatLogin("bob")+" true", "Permission denied")
	n.wantOutput("node3", "pgrep -xf 'sleep 7777'", "exit 1")
	n.wantOutput("node2", `grep change_committed /var/log/rolekey/masterd-audit.log | grep bob | grep -o '"person":"[^"]*"'`, "alice")
	n.wantOutput("admin", "gnt-cluster admin remove alice --dry-run --via deploy@node1", "the SSH key with which you are logged in")
}

func (n *newcomer) checkAccountInAdvice() {
	n.wantOutput("node3", "noded leave </dev/null", "deploy's authorized_keys")
	for _, name := range accountNodes[:2] {
		n.wantOutput(name, "gnt-cluster ssh-config | grep -c 'User deploy'", "3\nexit 0")
	}
	n.wantOutput("admin", "gnt-cluster unlock deploy@node3 --identity .ssh/id_ed25519", "has no lock key")
	n.at["node3"].Must(n.T, "mv ~deploy/.ssh/authorized_keys saved")
	defer n.at["node3"].Must(n.T, "mv saved ~deploy/.ssh/authorized_keys")
	n.wantOutput("admin", "gnt-cluster verify --via node1", "deploy has no emergency key", "emergency.pub deploy@NODE")
}

func (n *newcomer) exportWithoutMaster() {
	const hosts = "cluster.example.com.known_hosts"
	n.at["admin"].Must(n.T, "grep ^node1 "+hosts+" >.ssh/"+hosts)
	defer n.at["admin"].Must(n.T, "cp "+hosts+" .ssh")
	n.wantOutput("admin", "gnt-node list --via node1", "Host key verification failed", "gnt-cluster ssh-config")
	n.wantOutput("admin", "gnt-cluster ssh-config --via node1 --known-hosts | diff - "+hosts, "what node1 knows", "exit 0")
	n.wantOutput("admin", "gnt-cluster ssh-config --via node1 | diff - cluster.example.com.conf", "exit 0")
}

func (n *newcomer) requireSudoPassword() {
	n.at["node2"].Write(n.T, "/etc/sudoers.d/zz", "deploy ALL=(ALL) PASSWD: ALL\n", 0o440)
	defer n.at["node2"].Must(n.T, "rm /etc/sudoers.d/zz")
	n.wantOutput("admin", "gnt-node list --via deploy@node1", "deploy@node2.example.com", "a password is required", "NOPASSWD", "exit 1")
}

// damageSetting edits node3's noded.toml with sed. All keys keep working, and so do changes.
func (n *newcomer) damageSetting(person, edit, report string) {
	const restart = " /etc/rolekey/noded.toml && systemctl reset-failed && systemctl restart rolekey-noded"
	node := n.at["node3"]
	node.Must(n.T, "cp /etc/rolekey/noded.toml . && sed -i "+edit+restart)
	n.at["node2"].AwaitIdle(n.T)
	n.wantOutput("node3", "noded check", report)
	n.wantOutput("admin", "gnt-cluster verify --via node1", report)
	n.wantOutput("admin", withAskpass+formatLogin(".ssh/emergency")+" true && ssh node3 true", "exit 0")
	n.wantOutput("admin", "p="+person+"; ssh-keygen -qN '' -t ed25519 -f $p && gnt-cluster admin add $p --ssh-key $p.pub --via node1 && "+
		formatLogin(person)+" true", "exit 0")
	n.wantOutput("admin", "gnt-cluster admin remove "+person+" --via node1 && "+formatLogin(person)+" true", "Permission denied")
	n.wantOutput("node3", "! grep -rs ROLEKEY /root/.ssh && stat -c '%U %a' /etc/ssh/rolekey/deploy ~deploy/.ssh/authorized_keys", "root 644\ndeploy 600\n")
	node.Must(n.T, "cp noded.toml"+restart)
	n.at["node2"].AwaitIdle(n.T)
	n.wantOutput("admin", "ssh node3 sudo noded check", "No problems found")
}

func (n *newcomer) allowReach() {
	n.wantOutput("admin", "gnt-cluster verify --via node1 2>&1 | grep -e WARNING -e ERROR", "exit 1")
	n.wantOutput("admin", "gnt-cluster modify --ssh-reach=candidates --via node1", "exit 0")
	n.at["node2"].AwaitIdle(n.T)
	n.wantOutput("admin", "gnt-cluster verify --via node1", "WARNING", "gnt-cluster modify --ssh-reach=none")
}

func (n *newcomer) repeatScript() {
	n.at["node3"].Must(n.T, "sha256sum /etc/rolekey/noded.toml /etc/ssh/sshd_config{,.d/*} >sums")
	n.wantOutput("admin", "ssh node3 sudo sh <prepare.sh && ssh node3 true", "exit 0")
	n.wantOutput("node3", "sha256sum -c sums && echo 'UseDNS no' >>/etc/ssh/sshd_config && sshd -t", "exit 0")
	n.at["node2"].AwaitIdle(n.T)
}
