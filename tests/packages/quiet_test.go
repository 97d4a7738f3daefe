package packages

import (
	"fmt"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// Commands that change the units of sshd and journald, and that undo all such changes.
const (
	changeSSHUnit  = `mkdir -p /run/systemd/system/ssh.service.d && printf '[Service]\n%s\n' >/run/systemd/system/ssh.service.d/log.conf && systemctl daemon-reload && configure`
	changeJournald = `mkdir -p /run/systemd/journald.conf.d && printf '[Journal]\n%s\n' >/run/systemd/journald.conf.d/log.conf && systemctl restart systemd-journald`
	restoreLogging = `rm -f /run/systemd/{system/ssh.service.d,journald.conf.d}/log.conf && systemctl daemon-reload && configure`
)

// TestG4QuietSSHD: however sshd is silenced, a removal ends the person's idle connection and no
// colleague's, and does not overlook a connection to an account with sudo.
func TestG4QuietSSHD(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	m, others := startSiteWith(t, machines.Debian13, "node2")
	others[0].Write(t, "alice", m.Must(t, "cat alice"), 0o600)
	m.Must(t, "useradd -mG sudo deploy && install -d -o deploy /home/deploy/.ssh")

	t.Run("ordinary sshd", func(t *testing.T) {
		s := site{m, t, "bob"}
		s.addPerson()
		s.removeBesideOtherAccount()
		s.loseEntryOfOtherAccount()
	})
	for i, c := range []struct {
		name, silence string
		notices       int
	}{
		{"LogLevel", "configure 'LogLevel ERROR'", 1},
		{"Match Address", "configure 'Match Address 127.0.0.9,192.0.2.12' 'LogLevel QUIET'", 1},
		{"LogLevelMax", fmt.Sprintf(changeSSHUnit, "LogLevelMax=notice"), 0},
		{"log file", fmt.Sprintf(changeSSHUnit, `ExecStart=\nExecStart=/usr/sbin/sshd -D -E /var/log/sshd.log`), 0},
		{"MaxLevelStore", fmt.Sprintf(changeJournald, "MaxLevelStore=warning"), 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := site{m, t, fmt.Sprint("leaver", i)}
			s.want(0, c.silence)
			defer s.want(0, restoreLogging)
			s.addPerson()

			s.AwaitIdle(t)
			for _, command := range []string{"gnt-cluster verify", "noded check"} {
				s.want(0, command+` >out 2>&1; code=$?; cat out; echo notices: $(grep -c 'below INFO (/etc/ssh/sshd_config.d/10-site.conf:' out); exit $code`,
					fmt.Sprintln("notices:", c.notices))
			}
			s.removeUnlogged()
			s.demoteUnlogged(others[0])
		})
	}
}

// openDeploy leaves the person a connection to the account deploy, but no key there.
const openDeploy = `install -o deploy $p.pub /home/deploy/.ssh/authorized_keys &&
$ssh -b 127.0.0.9 -MS deploy-$p.sock -Nf deploy@127.0.0.1 >/dev/null 2>&1 && ssh -S deploy-$p.sock x rm .ssh/authorized_keys`

const deployNotChecked = "not checked: a connection to an account (deploy on node1"

func (s site) closeDeploy() {
	s.want(0, "ssh -S deploy-$p.sock -o ProxyCommand=false x true && ssh -S deploy-$p.sock -O exit x")
	s.await("! pgrep -u deploy sshd")
	s.want(0, "gnt-cluster admin remove $p", ": none\n")
}

// removeBesideOtherAccount: a colleague's new logins to an account with sudo give no false alarm.
func (s site) removeBesideOtherAccount() {
	s.want(0, `install -o deploy alice.pub /home/deploy/.ssh/authorized_keys &&
systemd-run -qu deploying -d sh -c 'while ssh -o StrictHostKeyChecking=no -i alice deploy@127.0.0.1 sleep 0.2; do :; done'`)
	for range 20 {
		s.want(0, "gnt-cluster admin remove $p", ": none\n")
	}
	s.want(0, "systemctl is-active deploying && systemctl stop deploying")
}

func (s site) loseEntryOfOtherAccount() {
	s.want(3, openDeploy+" && gnt-cluster admin remove $p", "deploy has a connection")
	s.want(0, "journalctl --sync && journalctl -q --rotate --vacuum-size=1 && systemctl restart rolekey-noded")
	s.AwaitIdle(s.t)
	s.want(0, "noded check", "to the account deploy, which can become root")
	s.closeDeploy()
}

func (s site) removeUnlogged() {
	s.want(0, `for k in alice $p; do
	${ssh% *} $k -b 127.0.0.9 -MS idle-$k.sock -Nf 127.0.0.1 >/dev/null 2>&1 && ssh -S idle-$k.sock x true || exit
done; `+openDeploy)
	s.want(0, "gnt-cluster admin remove $p", "1 session ended", deployNotChecked)
	s.want(255, "ssh -S idle-$p.sock -o ProxyCommand=false x true")
	s.closeDeploy()
	s.want(0, "ssh -S idle-alice.sock -o ProxyCommand=false x true && ssh -S idle-alice.sock -O exit x")
}

// demoteUnlogged: only its address ends the node's own connection, whose file is gone. That of alice stays.
func (s site) demoteUnlogged(node *machines.Machine) {
	node.Must(s.t, "rm -f *.sock && "+sshAs("alice")+"-MS alice.sock -Nf >/dev/null 2>&1 && ssh -S alice.sock x sleep 1")
	node.Must(s.t, "ssh -MS own.sock -Nf node1.example.com >/dev/null 2>&1 && ssh -S own.sock x 'rm $SSH_USER_AUTH'")
	s.want(0, "gnt-node modify -C no node2", "1 session ended", ": none\n")
	node.Must(s.t, "! ssh -S own.sock -o ProxyCommand=false x true && ssh -S alice.sock -o ProxyCommand=false x true && ssh -S alice.sock -O exit x")
	s.want(0, "gnt-node modify -C yes node2")
}
