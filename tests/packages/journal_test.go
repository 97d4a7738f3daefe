package packages

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

const (
	logInToItself = "$ssh -F /dev/null 192.0.2.11 true"
	resetNoded    = "systemctl reset-failed rolekey-noded && "

	// searchLogins makes each noded compare its journal. Other tests judge the answer.
	searchLogins = "gnt-cluster audit --event ssh_login >/dev/null; true"

	// replaceJournal makes "journalctl --follow" fall silent.
	replaceJournal = "rm -r /var/log/journal && mkdir /var/log/journal && systemctl restart systemd-journald && journalctl --flush"
)

// TestG4EveryLoginIsLoggedOnce: noded reads the real journal of each supported release. The parts build on each other.
func TestG4EveryLoginIsLoggedOnce(t *testing.T) {
	t.Parallel()
	machines.OnSupported(t, func(t *testing.T, system machines.System) {
		deb := machines.Deb(t)
		m := system.Start(t, "node1").Machines[0]
		m.Install(t, deb)
		m.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key")

		for _, c := range []struct {
			person string
			isInCI bool
			run    func(site)
		}{
			{"followed", true, site.logInAmongFailures},
			{"careful", true, site.logInWithSecondFactor},
			{"certified", true, site.logInWithCertificate},
			{"brief", true, site.logInWhileJournalWaits},
			{"busy", false, site.logInAroundCrash},
			{"rebooted", false, site.logInBeforeReboots},
			{"silent", true, site.logInAfterJournalIsReplaced},
		} {
			isOK := t.Run(c.person, func(t *testing.T) {
				suite.KeepInCI(t, c.isInCI)
				s := site{m, t, c.person}
				s.await("gnt-cluster sessions")
				s.addPerson()
				c.run(s)
			})
			if !isOK {
				return
			}
		}
	})
}

// readAuditLines returns the lines of noded's audit log that have the given act.
func (s site) readAuditLines(act audit.Act) (lines []audit.Line) {
	s.t.Helper()
	for text := range strings.Lines(s.Must(s.t, "cat /var/log/rolekey/noded-audit.log")) {
		var l audit.Line
		if json.Unmarshal([]byte(text), &l) == nil && l.Act == act {
			lines = append(lines, l)
		}
	}
	return lines
}

// wantLogged checks how many logins of the person the log has, as lines and counts, and returns the last line.
func (s site) wantLogged(want int64) (last audit.Line) {
	s.t.Helper()
	var got int64
	for _, l := range s.readAuditLines(audit.SSHLogin) {
		if l.Person == s.person {
			got += 1 + l.Count
			last = l
		}
	}

	if got != want {
		s.t.Fatalf("the audit log has %d logins of %s, want %d", got, s.person, want)
	}
	return last
}

// wantSearched is wantLogged after a search.
func (s site) wantSearched(want int64) audit.Line {
	s.t.Helper()
	s.await("gnt-cluster sessions")
	s.want(0, searchLogins)
	return s.wantLogged(want)
}

func (s site) wantLosses(want int) {
	s.t.Helper()
	var losses []audit.Line
	for _, l := range s.readAuditLines(audit.LoginsUnseen) {
		if l.Op == string(audit.UnseenJournalLost) {
			losses = append(losses, l)
		}
	}

	if len(losses) != want {
		s.t.Errorf("the audit log has the lost periods %+v, want %d", losses, want)
	}
}

// logInAmongFailures: a query that matches nothing is no error, and the follower skips sshd's other messages.
func (s site) logInAmongFailures() {
	// More failures would make sshd refuse the address for a while.
	const fail = "for i in 1 2; do $ssh -F /dev/null nobody$i@192.0.2.11 true; done; "
	s.want(0, fail+resetNoded+"systemctl restart rolekey-noded")
	s.wantSearched(0)

	s.await("follower")
	s.want(0, logInToItself)
	awaitAudit(s.t, s.Machine, "ssh_login", s.person)

	s.want(0, "systemctl stop rolekey-noded && "+logInToItself+"; "+fail+logInToItself+" && systemctl start rolekey-noded")
	s.wantSearched(3)
	s.wantLosses(0)
	s.want(0, "! journalctl -u rolekey-noded | grep -E 'cannot (follow|read|store)'")
}

func (s site) logInWithSecondFactor() {
	s.want(0, `sed -i '1i auth sufficient pam_permit.so' /etc/pam.d/sshd
configure 'PermitRootLogin yes' 'ChallengeResponseAuthentication yes' 'AuthenticationMethods publickey,keyboard-interactive'
systemctl reload rolekey-noded`)
	defer s.want(0, "sed -i 1d /etc/pam.d/sshd && configure && systemctl reload rolekey-noded")

	s.await("sshd -T -C user=root,host=x,addr=192.0.2.11 | grep -i 'exposeauthinfo yes'")
	s.want(0, `${ssh/BatchMode=yes/BatchMode=no} -F /dev/null -MS $p.sock -f 192.0.2.11 sleep 7000 >/dev/null 2>&1`)
	awaitAudit(s.t, s.Machine, "ssh_login", s.person)
	s.want(0, "ssh -S $p.sock -O exit x")

	if l := s.wantLogged(1); l.Op != "keyboard-interactive/pam" || l.After["key"] == "" {
		s.t.Errorf("got %+v, want the second factor and the key", l)
	}
}

func (s site) logInWithCertificate() {
	s.want(0, `ssh-keygen -q -t ed25519 -N '' -f ca && ssh-keygen -q -s ca -I 'vault token' -z 42 -n root $p.pub
configure 'TrustedUserCAKeys /root/ca.pub' && $ssh -F /dev/null -o 'PubkeyAcceptedKeyTypes ssh-ed25519-cert-v01@openssh.com' 192.0.2.11 true && configure`)

	authority := strings.Fields(s.Must(s.t, "ssh-keygen -lf ca.pub"))[1]
	if l := s.wantSearched(1); l.After["certificate"] != "vault token" || l.After["serial"] != "42" || l.After["authority"] != authority {
		s.t.Errorf("got %+v, want the certificate's ID, serial and CA", l)
	}
}

// logInWhileJournalWaits: sshd's process has exited when journald reads its line, so the entry names no executable.
func (s site) logInWhileJournalWaits() {
	const signal = "kill -%s $(systemctl show --value -p MainPID systemd-journald)"
	s.want(0, "configure 'UsePAM no' && "+fmt.Sprintf(signal, "STOP"))
	defer s.want(0, "configure")

	s.want(0, logInToItself)
	s.await("! pgrep -f '^sshd(-session)?: root'")
	s.want(0, fmt.Sprintf(signal, "CONT"))
	s.wantSearched(1)
}

// logInAroundCrash: the crash loses a count that is not written yet.
func (s site) logInAroundCrash() {
	s.want(0, "for i in {1..75}; do "+logInToItself+" || exit; done; systemctl kill -s KILL rolekey-noded")
	s.want(0, logInToItself+" && "+resetNoded+"systemctl restart rolekey-noded")
	s.wantSearched(76)
}

// logInBeforeReboots: noded does not run during the second of three boots. The fourth boot follows a journal that
// was kept in memory.
func (s site) logInBeforeReboots() {
	s.want(0, "systemctl disable --now rolekey-noded && "+logInToItself+" && systemctl mask rolekey-noded")
	s.Reboot(s.t)
	s.want(0, logInToItself+" && systemctl unmask rolekey-noded && systemctl enable rolekey-noded")
	s.Reboot(s.t)
	s.wantSearched(2)
	s.wantLosses(0)

	s.want(0, "journalctl --relinquish-var && systemctl stop rolekey-noded && "+logInToItself)
	s.Reboot(s.t)
	s.wantSearched(2)
	s.wantLosses(1)
}

func (s site) logInAfterJournalIsReplaced() {
	s.want(0, searchLogins)
	before := len(s.readAuditLines(audit.LoginsUnseen))

	s.want(0, replaceJournal+" && "+logInToItself)
	s.wantSearched(1)
	s.wantLosses(before + 1)

	// The new follower needs no search.
	s.want(0, logInToItself)
	s.await(`[ $(grep -c '"ssh_login".*"person":"'$p /var/log/rolekey/noded-audit.log) = 2 ]`)
}

// TestG4UsesOutlastTheNode: the master learns of a login with a revoked key, whatever happens to the node in between.
func TestG4UsesOutlastTheNode(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	m, others := startSiteWith(t, machines.Debian13, "node2", "node3")
	m.Must(t, "gnt-node modify -C no node3")

	for _, c := range []struct {
		person string
		run    func(useSite)
	}{
		{"hopping", useSite.logInFromMasterAfterVerify},
		{"rebooted", useSite.useBeforeReboot},
		{"rejoined", useSite.useBeforeLeave},
		{"silent", useSite.useWhileFollowerIsSilent},
	} {
		isOK := t.Run(c.person, func(t *testing.T) {
			s := useSite{site{m, t, c.person}, site{others[0], t, c.person}, site{others[1], t, c.person}}
			s.addPerson()
			c.run(s)
		})
		if !isOK {
			return
		}
	}
}

func (s useSite) logInFromMasterAfterVerify() {
	countLogins := func() (n int) {
		s.want(0, searchLogins)
		for _, l := range s.target.readAuditLines(audit.SSHLogin) {
			if l.Actor == "node node1.example.com" {
				n++
			}
		}
		return n
	}

	s.MustWhenIdle(s.t, "gnt-cluster verify")
	before := countLogins()
	s.want(0, "for i in 1 2 3; do ssh node3.example.com true || exit; done")
	if got := countLogins() - before; got != 3 {
		s.t.Errorf("the audit log has %d of 3 logins with the master's key", got)
	}
}

func (s useSite) useBeforeReboot() {
	s.want(0, logIn)
	s.missRevocation("gnt-cluster admin remove $p")
	s.want(0, logIn)
	s.target.Reboot(s.t)

	s.wantUse(s.person, 1, "192.0.2.11")
	s.want(0, searchLogins)
	s.target.wantLogged(2)
	s.target.wantLosses(0)
	s.dismissUse()
}

// useUnheard removes the person while node3 is cut off, and logs in there with the person's key.
func (s useSite) useUnheard(preparation string) {
	s.target.Write(s.t, s.person, s.Must(s.t, "cat "+s.person), 0o600)
	s.AwaitIdle(s.t)
	s.target.want(0, preparation+" && ip link set eth0 down")
	s.want(3, "gnt-cluster admin remove $p")
	s.target.want(0, passTolerance+" && $ssh -F /dev/null 127.0.0.1 true")
}

// useBeforeLeave: the login from the time outside the cluster does not count.
func (s useSite) useBeforeLeave() {
	s.useUnheard("true")
	s.target.want(0, `noded leave --yes && ip link set eth0 up
ssh-keygen -yf $p >>.ssh/authorized_keys && $ssh -F /dev/null 127.0.0.1 true && sed -i '$d' .ssh/authorized_keys`)
	s.target.Must(s.t, "noded join -", s.Must(s.t, "gnt-node add --readd node3.example.com"))

	s.wantUse(s.person, 1, "127.0.0.1")
	s.target.await("! ls /var/lib/rolekey/unexamined-logins.json")
	s.want(0, "gnt-node modify -C no node3 && dismiss")
}

func (s useSite) useWhileFollowerIsSilent() {
	s.useUnheard(replaceJournal)
	s.target.want(0, "ip link set eth0 up")
	s.awaitCount(1)
	s.target.wantLogged(1)
}
