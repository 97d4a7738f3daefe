package packages

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/audit"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// blindSite is a cluster whose node2 loses sight of its logins.
type blindSite struct {
	site      // the master, node1
	node site // node2
}

const (
	toBlindNode = "$ssh -F /dev/null 192.0.2.12 "
	printUnseen = `grep '"act":"logins_unseen"' /var/log/rolekey/noded-audit.log`
	searchNode  = "gnt-cluster audit --node node2 --event ssh_login --json"
)

// TestG4UnseenLogins: a node says when it cannot see logins, and only then.
func TestG4UnseenLogins(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	m, others := startSiteWith(t, machines.Debian13, "node2")
	m.Must(t, "gnt-node modify -C no node2")

	for _, c := range []struct {
		person string
		run    func(blindSite)
	}{
		{"healthy", blindSite.stayHealthy},
		{"journald", blindSite.missRemovalWhileBlind},
		{"loglevel", blindSite.lowerLogLevel},
		{"offer", blindSite.loseLineOfOffer},
		{"login", blindSite.loseLineOfLogin},
	} {
		isOK := t.Run(c.person, func(t *testing.T) {
			s := blindSite{site{m, t, c.person}, site{others[0], t, c.person}}
			s.addPerson()
			c.run(s)
		})
		if !isOK {
			return
		}
	}
	site{m, t, "alice"}.want(1, printUnseen)
}

// listPeriods returns node2's lines about unseen logins, apart from those about a lost journal. The search makes
// noded finish its checks.
func (s blindSite) listPeriods() (list []audit.Line) {
	s.t.Helper()
	s.await(searchNode)
	for text := range strings.Lines(s.node.Must(s.t, printUnseen+" || true")) {
		var l audit.Line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			s.t.Fatal(err)
		}
		list = append(list, l)
	}
	return slices.DeleteFunc(list, func(l audit.Line) bool { return l.Op == string(audit.UnseenJournalLost) })
}

// wantPeriod checks node2's last line about unseen logins, and returns its values.
func (s blindSite) wantPeriod(cause audit.UnseenCause, isOpen bool) audit.Values {
	s.t.Helper()
	list := s.listPeriods()
	if n := len(list); n == 0 || list[n-1].Op != string(cause) || (list[n-1].After["last"] == "") != isOpen {
		s.t.Fatalf("want a last period with the cause %s, open: %t; got %+v", cause, isOpen, list)
	}
	return list[len(list)-1].After
}

// logInSeen logs in to node2, and returns the time of the login's line.
func (s blindSite) logInSeen() string {
	s.t.Helper()
	s.want(0, toBlindNode+"true && "+searchNode)
	lines := strings.Split(strings.TrimSpace(awaitAudit(s.t, s.node.Machine, "ssh_login", s.person)), "\n")

	var l audit.Line
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &l); err != nil {
		s.t.Fatal(err)
	}
	return audit.FormatTime(l.Time)
}

// stayHealthy: neither verify nor an open login whose entry was deleted is an alarm.
func (s blindSite) stayHealthy() {
	s.want(0, toBlindNode+"-MS $p.sock -Nf >/dev/null 2>&1")
	for range 3 {
		s.MustWhenIdle(s.t, "gnt-cluster verify")
	}
	s.node.want(0, "systemctl stop rolekey-noded")
	s.want(0, toBlindNode+"-MS later.sock -Nf >/dev/null 2>&1")
	s.node.want(0, "journalctl --sync && journalctl -q --rotate --vacuum-size=1 && systemctl start rolekey-noded")

	if list := s.listPeriods(); len(list) > 0 {
		s.t.Errorf("a healthy node has logged %+v", list)
	}
	s.want(0, "ssh -S $p.sock -O exit x && ssh -S later.sock -O exit x")
}

// missRemovalWhileBlind: only the removal that the node has missed is not checked.
func (s blindSite) missRemovalWhileBlind() {
	punctual := site{s.Machine, s.t, "punctual"}
	punctual.addPerson()
	first := s.logInSeen()
	s.node.want(0, fmt.Sprintf(changeJournald, "MaxLevelStore=warning"))
	s.want(0, searchNode, "audit-gap", "MaxLevelStore")
	punctual.want(0, "gnt-cluster admin remove $p", "Remaining access of punctual: none\n")

	s.node.want(0, "systemctl stop rolekey-noded")
	s.want(3, "gnt-cluster admin remove $p")
	s.want(0, passTolerance+" && "+toBlindNode+"true")
	s.node.want(0, "systemctl start rolekey-noded")
	s.await("gnt-cluster remaining | tr -s ' \n' ' ' | grep 'enforced a revocation late.*MaxLevelStore'")
	s.want(0, "gnt-cluster admin remove $p", "not checked: past logins")
	punctual.want(0, "gnt-cluster admin remove $p", "Remaining access of punctual: none\n")
	s.await("gnt-cluster status | grep 'All is well'")
	if got := s.wantPeriod(audit.UnseenJournalLevel, true); got["first"] != first {
		s.t.Errorf("the period is %v, want it to begin at %s", got, first)
	}

	s.node.want(0, restoreLogging+" && systemctl restart systemd-journald")
	s.wantPeriod(audit.UnseenJournalLevel, true)
	s.want(0, "gnt-cluster admin add $p --ssh-key $p.pub")
	last := s.logInSeen()
	if got := s.wantPeriod(audit.UnseenJournalLevel, false); got["first"] != first || got["last"] != last {
		s.t.Errorf("the period is %v, want %s to %s", got, first, last)
	}
}

// lowerLogLevel: the period outlasts a reboot, and verify ends it after the repair.
func (s blindSite) lowerLogLevel() {
	s.node.want(0, "configure 'LogLevel ERROR'")
	first := s.wantPeriod(audit.UnseenLogLevel, true)["first"]
	s.node.Reboot(s.t)
	s.wantPeriod(audit.UnseenLogLevel, true)

	s.node.want(0, "configure")
	s.await("gnt-cluster verify")
	if got := s.wantPeriod(audit.UnseenLogLevel, false); got["first"] != first {
		s.t.Errorf("the period is %v, want it to begin at %s", got, first)
	}
}

func (s blindSite) loseLineOfOffer() {
	for _, setting := range []string{`ExecStart=\nExecStart=/usr/sbin/sshd -D -E /var/log/sshd.log`, "LogLevelMax=notice"} {
		s.node.want(0, fmt.Sprintf(changeSSHUnit, setting))
		s.MustWhenIdle(s.t, "gnt-cluster verify")
		s.wantPeriod(audit.UnseenNoLine, true)

		s.node.want(0, restoreLogging)
		s.logInSeen()
		s.wantPeriod(audit.UnseenNoLine, false)
	}
}

func (s blindSite) loseLineOfLogin() {
	s.node.want(0, fmt.Sprintf(changeSSHUnit, `ExecStart=\nExecStart=/usr/sbin/sshd -D -E /var/log/sshd.log`))
	s.want(0, toBlindNode+"-MS $p.sock -Nf >/dev/null 2>&1 && ssh -S $p.sock x true")
	s.wantPeriod(audit.UnseenNoLine, true)

	// The login stays open, but begins no further period.
	s.node.want(0, restoreLogging)
	s.logInSeen()
	s.wantPeriod(audit.UnseenNoLine, false)
	s.node.want(0, "systemctl restart rolekey-noded")
	s.wantPeriod(audit.UnseenNoLine, false)
}
