package packages

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/machines"
)

// site is a node on which alice works while one person after another is removed.
type site struct {
	*machines.Machine
	t      *testing.T
	person string // who is removed; commands have the name in $p
}

// TestG4NoneIsProved: each way in which a removed person keeps root is closed or listed, and an
// ordinary machine has no entry.
func TestG4NoneIsProved(t *testing.T) {
	t.Parallel()
	m := startSite(t, machines.Debian13)

	// systemd pauses sshd's unix socket after 50 connections in 30 seconds. A fast machine removes the
	// people of this test at that rate, and would rightly report that sshd as not checked.
	m.Must(t, `d=/etc/systemd/system/sshd-unix-local.socket.d; mkdir -p $d
printf '[Socket]\nPollLimitBurst=0\n' >$d/rate.conf && systemctl daemon-reload && systemctl restart sshd-unix-local.socket`)

	for i, c := range []struct {
		name string
		run  func(site)
	}{
		{"ordinary machine", func(s site) { s.removeAmongColleagues(rounds{removals: 3}) }},
		{"unix socket", site.useUnixSocket},
		{"second sshd", site.useSecondSSHD},
		{"configuration not reloaded", site.useEarlierConfiguration},
		{"source of keys", site.useKeyCommand},
		{"lost journal", site.loseJournal},
		{"tmux", site.useTmux},
		{"other accounts", site.useOtherAccounts},
		{"layouts of sudoers", site.compareWithSudo},
		{"checks without an answer", site.hideFromSearch},
		{"join token", site.makeAdmission},
		{"strict penalties", site.setStrictPenalties},
		{"sshd that cannot be asked", site.demandPasswordFirst},
		{"second factor", site.awaitSecondFactor},
		{"root cannot log in", site.forbidRoot},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := site{m, t, fmt.Sprint("leaver", i)}
			s.addPerson()
			c.run(s)
			s.want(0, "gnt-cluster admin remove $p && pgrep -fx 'sleep 7000'", "Remaining access of "+s.person+": none\n")
		})
	}
	site{m, t, ""}.want(0, "noded leave --yes-do-it", "sessions of root go on", ": alice")
}

func startSite(t *testing.T, system machines.System) *machines.Machine {
	m, _ := startSiteWith(t, system)
	return m
}

// startSiteWith returns the master, and the other candidates.
func startSiteWith(t *testing.T, system machines.System, others ...string) (*machines.Machine, []*machines.Machine) {
	deb := machines.Deb(t)
	all := system.With("cron", "dbus-user-session", "sudo", "tmux").Start(t, append([]string{"node1"}, others...)...).Machines
	m := all[0]
	m.Install(t, deb)
	m.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key")
	for _, other := range all[1:] {
		other.Install(t, deb)
		other.Must(t, "noded join -", m.Must(t, "rolekey node add "+other.Name+".example.com"))
	}
	site{m, t, "alice"}.addPerson()
	m.Must(t, sshAs("alice")+"-f sleep 7000 >/dev/null 2>&1")
	return m, all[1:]
}

func (s site) addPerson() {
	s.want(0, "ssh-keygen -q -t ed25519 -N '' -f $p && gnt-cluster admin add $p --ssh-key $p.pub")
}

// shell defines what the commands use. configure replaces sshd's own drop-in, and restarts it.
// accepts needs no session, which noded ends if it begins just after the removal.
// follower prints the PID of the journalctl from which noded reads logins.
const shell = `exec 2>&1
ssh="ssh -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o LogLevel=ERROR -i $p"
configure() { printf '%s\n' "$@" >/etc/ssh/sshd_config.d/10-site.conf && systemctl reset-failed ssh && systemctl restart ssh; }
accepts() { $ssh -v "$@" true 2>&1 | grep '^Authenticated to'; }
mainpid() { systemctl show -P MainPID $1; }
follower() { pgrep -P $(mainpid rolekey-noded) -f 'journalctl.*--follow'; }
dismiss() { $(gnt-cluster remaining | grep -o "gnt-cluster remaining dismiss $1.*" | tail -n 1); }
`

func (s site) formatScript(command string) string { return "p=" + s.person + "\n" + shell + command }

// await repeats a command until it succeeds.
func (s site) await(command string) {
	s.t.Helper()
	s.Await(s.t, s.formatScript(command))
}

// want runs a command, which must end with the code and say all of the texts.
func (s site) want(code int, command string, texts ...string) {
	s.t.Helper()
	r, err := s.Run(s.t.Context(), s.formatScript(command))
	if err != nil || r.Code != code {
		s.t.Fatalf("%s\nexit code %d, want %d (%v)\n%s", command, r.Code, code, err, r.Stdout)
	}
	for _, text := range texts {
		if !strings.Contains(r.Stdout, text) {
			s.t.Errorf("%s\ndoes not say %q:\n%s", command, text, r.Stdout)
		}
	}
}

func (s site) useUnixSocket() {
	s.want(0, "$ssh -M -S $p.sock -N -f root@.host >/dev/null 2>&1 && ssh -S $p.sock x true")
	s.want(0, "gnt-cluster sessions | grep $p", "local")
	s.want(0, "noded check", "sshd listens at /run/ssh-unix-local/socket")
	s.want(0, "gnt-cluster admin remove $p", "1 session ended")
	s.want(255, "ssh -S $p.sock -o ProxyCommand=false x true")
	awaitAudit(s.t, s.Machine, "ssh_login", s.person)
}

// useSecondSSHD: no offer finds the line, because it has from=.
func (s site) useSecondSSHD() {
	s.want(0, `echo "from=\"192.0.2.11\" $(cat $p.pub)" >/etc/ssh/rescue_keys
printf 'Port 2222\nUsePAM yes\nPidFile none\nAuthorizedKeysFile /etc/ssh/rescue_keys\n' >/etc/ssh/rescue
systemd-run -qu second -p Type=notify /usr/sbin/sshd -Df /etc/ssh/rescue`)
	defer s.want(0, "systemctl stop second")
	s.want(3, "gnt-cluster admin remove $p", "line 1 of /etc/ssh/rescue_keys")
	s.useRevokedKey("-p 2222 192.0.2.11")
	s.want(0, "gnt-cluster admin remove $p --unmanaged-too")
	s.want(255, "$ssh -p 2222 192.0.2.11 true", "Permission denied")
}

// useEarlierConfiguration: only the running sshd still knows the file.
func (s site) useEarlierConfiguration() {
	s.want(0, `cp $p.pub /etc/ssh/old_keys && configure 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/old_keys' && rm /etc/ssh/sshd_config.d/10-site.conf`)
	defer s.want(0, "configure")
	s.want(3, "gnt-cluster admin remove $p", "sshd accepts it", "sshd at 0.0.0.0:22 accepts")
	s.want(1, "gnt-cluster verify", "accepts the key")
	s.useRevokedKey("127.0.0.1")
	s.want(0, "! noded check", "accepts the revoked key")
}

// useRevokedKey logs in with these arguments of ssh, and dismisses the entry that the login causes.
func (s site) useRevokedKey(arguments string) {
	s.t.Helper()
	s.want(0, passTolerance+" && accepts "+arguments)
	s.awaitCount(1)

	// The list may have other entries that can be dismissed.
	const findDismissal = `gnt-cluster remaining | sed -n '/after its revocation/,$p' | grep -m1 -o 'gnt-cluster remaining dismiss.*'`
	s.want(0, "$("+findDismissal+")", "used-after-revocation")
}

// useKeyCommand: root's word about a source holds until the setting changes, and never against sshd's.
func (s site) useKeyCommand() {
	s.want(0, `touch /etc/ssh/printed && configure 'AuthorizedKeysCommand /bin/cat /etc/ssh/printed' 'AuthorizedKeysCommandUser nobody'`)
	defer s.want(0, "configure")
	s.want(3, "noded deny $p", "AuthorizedKeysCommand")
	s.want(0, "noded deny --undo $p && dismiss source- && gnt-cluster admin remove $p", ": none")
	s.want(3, "cat $p.pub >/etc/ssh/printed && gnt-cluster remaining", "sshd says that it accepts")
	s.want(3, `configure 'AuthorizedKeysCommand /bin/cat /dev/null' 'AuthorizedKeysCommandUser nobody' && gnt-cluster remaining`, "another source of keys")
	s.WantAgreement(s.t, agreement.Failure{Code: "remaining-other-source"})
}

// loseJournal: noded has seen the first session, and has never seen the second. PAM is slow to open the
// first one, so that noded learns the login's key before its session.
func (s site) loseJournal() {
	s.want(0, `sed -i '1i session optional pam_exec.so /bin/sleep 2.5' /etc/pam.d/sshd &&
$ssh 127.0.0.1 'nohup sleep 7003 >/dev/null 2>&1 &' && sed -i 1d /etc/pam.d/sshd`)
	s.AwaitRecordedSession(s.t, s.person+".pub")
	s.want(0, `systemctl stop rolekey-noded && $ssh 127.0.0.1 'nohup sleep 7004 >/dev/null 2>&1 &' &&
journalctl --sync && journalctl -q --rotate --vacuum-size=1 && systemctl start rolekey-noded`)
	s.AwaitIdle(s.t)
	s.want(3, "gnt-cluster admin remove $p --kill-processes", "whose key is not known")
	s.want(0, "! pgrep -fx 'sleep 7003' && pgrep -fx 'sleep 7004' && pgrep -fx 'sleep 7001'")
	s.want(0, "dismiss") // it goes on during the later removals
}

func (s site) useTmux() {
	s.want(0, "$ssh 127.0.0.1 tmux new -d")
	s.Await(s.t, "grep tmux-spawn /proc/$(tmux display -p '#{pane_pid}')/cgroup") // systemd moves the shell after its start
	s.want(0, `tmux send-keys '(trap "" TERM; nohup sleep 7005 >/dev/null 2>&1 &)' Enter`)
	s.Await(s.t, "grep tmux-spawn /proc/$(pgrep -fx 'sleep 7005')/cgroup")
	s.want(0, "gnt-cluster admin remove $p --kill-processes --dry-run", "sleep (", "may be a colleague's")
	s.want(3, "gnt-cluster admin remove $p", "sleep (")
	s.want(0, "pgrep -fx 'sleep 7005' && gnt-cluster admin remove $p --kill-processes && ! pgrep -fx 'sleep 7005'")
}

func (s site) useOtherAccounts() {
	s.want(0, `set -e; for a in own plain odd; do useradd -m $a; install -d -o $a /home/$a/.ssh; done
install -o plain $p.pub /home/plain/.ssh/authorized_keys
mkfifo /home/odd/.ssh/authorized_keys; ln -s /dev/zero /home/odd/.ssh/authorized_keys2; usermod -G sudo odd`)
	s.want(0, "gnt-cluster admin remove $p", "account plain has the key in line 1 of /home/plain/.ssh/authorized_keys")
	s.want(0, `dismiss && install -o own $p.pub /home/own/.ssh/authorized_keys && echo 'own ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/own`)
	s.want(0, "$ssh -M -S $p.sock -N -f own@127.0.0.1 >/dev/null 2>&1 && ssh -S $p.sock x sudo id", "uid=0")
	s.want(3, "gnt-cluster admin remove $p --unmanaged-too --kill-processes", "/home/own/.ssh/authorized_keys, and can become root", "own has a connection")
	s.want(0, "cmp $p.pub /home/own/.ssh/authorized_keys && ssh -S $p.sock x true && dismiss")
	s.want(0, "gnt-cluster admin remove $p", ": none, apart from 3 dismissed entries on ")
	s.want(0, "rm /home/own/.ssh/authorized_keys /home/plain/.ssh/authorized_keys && ssh -S $p.sock -O exit x")
	s.await("! pgrep -u own sshd")
}

// hideFromSearch: sshd refuses the probe's address, certificates are accepted, and only an ACL might let
// an account with unknown rights read its key file.
func (s site) hideFromSearch() {
	s.want(0, "configure 'AllowUsers root@192.0.2.*' && gnt-cluster admin remove $p", "sshd not asked", "refuses a valid key")
	s.want(0, "configure && gnt-cluster admin remove $p", "sshd refuses it")
	s.want(3, `echo "cert-authority $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >.ssh/authorized_keys2 && gnt-cluster admin remove $p`, "another source of keys")
	s.want(3, `rm .ssh/authorized_keys2 && useradd -m hidden && install -D -m 600 $p.pub /home/hidden/.ssh/authorized_keys &&
echo '+ops ALL=ALL' >/etc/sudoers.d/ops && gnt-cluster admin remove $p`, "sudoers has a rule for +ops")
	s.want(0, "rm -r /etc/sudoers.d/ops /home/hidden/.ssh")
}

func (s site) makeAdmission() {
	s.want(0, "$ssh 127.0.0.1 gnt-node add node9.example.com >/dev/null")
	s.want(0, "gnt-cluster admin remove $p && ! gnt-node tokens list | grep -w open", "revokes the person's unused join tokens")
}

func (s site) setStrictPenalties() {
	s.want(0, "configure 'PerSourcePenalties authfail:300 noauth:300'")
	defer s.want(0, "configure")
	for range 2 {
		s.want(0, "gnt-cluster admin remove $p", "sshd refuses it")
	}
	s.want(0, "gnt-cluster verify", "and 1 unauthorized login were")
	s.want(0, "gnt-cluster verify --failing-logins", "PerSourcePenalties")
	s.want(0, "for to in 127.0.0.1 ::1 192.0.2.11; do $ssh -i alice $to true || exit; done")
}

func (s site) demandPasswordFirst() {
	s.want(0, "configure 'AuthenticationMethods password,publickey' 'PermitRootLogin yes'")
	defer s.want(0, "configure")
	s.want(0, "gnt-cluster admin remove $p", "sshd not asked", "no key as the first method")
	s.want(0, "gnt-cluster remaining && gnt-cluster remaining --json", "No remaining access", `"not-searched"`)
}

// awaitSecondFactor: the key has passed before the removal, and sshd logs nothing.
func (s site) awaitSecondFactor() {
	s.want(0, `echo root:second | chpasswd && configure 'AuthenticationMethods publickey,password' 'PermitRootLogin yes' 'LogLevel ERROR' &&
mkfifo answer && printf '#!/bin/sh\ntouch /root/asked; cat /root/answer\n' >askpass && chmod +x askpass &&
systemd-run -qu late -d -E SSH_ASKPASS=/root/askpass -E SSH_ASKPASS_REQUIRE=force ssh -v -E late.log -i $p 127.0.0.1 sleep 7006`)
	defer s.want(0, "configure")
	s.Await(s.t, "test -e asked")
	s.want(3, "gnt-cluster admin remove $p", "waits for a further method")
	s.want(0, "echo second >answer")
	s.Await(s.t, "! systemctl is-active late")
	s.want(0, "grep 'Authenticated to' late.log && gnt-cluster admin remove $p --kill-processes")
}

func (s site) forbidRoot() {
	s.want(0, "configure 'PermitRootLogin no'")
	defer s.want(0, "configure")
	s.want(0, "gnt-cluster admin add $p --ssh-key $p.pub", "root cannot log in with any key", "PermitRootLogin")
}
