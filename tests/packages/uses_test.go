package packages

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// useSite is a cluster in which revoked keys are used on the regular node node3.
type useSite struct {
	site                   // the master, node1
	candidate, target site // node2 and node3
}

const (
	// Without -F, ssh would also offer the key of the node.
	toTarget = "$ssh -F /dev/null 192.0.2.13 "
	logIn    = toTarget + "true"

	usedVerdict = "A revoked key was used on node3.example.com."

	// passTolerance lets the time after a revocation pass in which a login need not count.
	passTolerance = "sleep 2"
)

// TestG4UseAfterRevocation: a login with a revoked key is listed until it is dismissed, and no other
// login is. Each part ends with an empty list. The last part removes node3.
func TestG4UseAfterRevocation(t *testing.T) {
	t.Parallel()
	m, others := startSiteWith(t, machines.Debian13, "node2", "node3")
	m.Must(t, "gnt-node modify -C no node3")

	for _, c := range []struct {
		person string
		isInCI bool
		run    func(useSite)
	}{
		{"punctual", true, useSite.logInUntilRemoval},
		{"stopped", true, useSite.useWhileNodedIsStopped},
		{"handwritten", true, useSite.useHandWrittenLine},
		{"demoted", true, useSite.useKeyOfDemotedNode},
		{"flood", false, useSite.exceedRateLimit},
		{"booting", false, useSite.useDuringBoot},
		{"isolated", false, useSite.useWhileCutOff},
		{"shared", false, useSite.replaceSharedKey},
		{"lasting", true, useSite.outlastMasterAndNode},
	} {
		isOK := t.Run(c.person, func(t *testing.T) {
			suite.KeepInCI(t, c.isInCI)
			s := useSite{site{m, t, c.person}, site{others[0], t, c.person}, site{others[1], t, c.person}}
			s.addPerson()
			c.run(s)
		})
		if !isOK {
			return
		}
	}
}

// readUse returns the only use in the list, once the master has heard from all nodes.
func (s site) readUse() remaining.Entry {
	s.t.Helper()
	said := s.Await(s.t, `gnt-cluster remaining --json >list; grep -q '"remaining":' list && ! grep -q 'not-checked' list && cat list`)
	var list wire.Remaining
	if err := json.Unmarshal([]byte(said), &list); err != nil {
		s.t.Fatal(err)
	}

	uses := slices.DeleteFunc(list.Remaining, func(e remaining.Entry) bool { return e.Reason != remaining.UsedAfterRevocation })
	if len(uses) != 1 {
		s.t.Fatalf("want one use:\n%s", said)
	}
	return uses[0]
}

// wantUse checks that the list has one use on node3, with the given holder, count and client.
func (s site) wantUse(holder string, count int64, from string) remaining.Entry {
	s.t.Helper()
	e := s.readUse()
	isRight := e.Holder.Name == holder && e.Node == "node3.example.com" && e.Severity == remaining.Waiting &&
		e.Logins.Count == count && slices.Equal(e.Logins.From, []netip.Addr{netip.MustParseAddr(from)})
	if !isRight {
		s.t.Fatalf("the list has %+v, want %d logins of %s from %s", e, count, holder, from)
	}
	return e
}

// awaitCount waits until the list has a use with that many logins. The journal delivers a login a moment
// after it has happened.
func (s site) awaitCount(count int) {
	s.t.Helper()
	s.await(fmt.Sprintf("gnt-cluster remaining | grep -E -- '- %d logins? '", count))
}

func (s site) wantEmptyList() {
	s.t.Helper()
	s.AwaitIdle(s.t)
	s.want(0, "gnt-cluster remaining", "No remaining access.\n")
}

// dismissUse runs the printed command. Nothing else may be listed.
func (s site) dismissUse() {
	s.t.Helper()
	s.want(0, "dismiss", "used-after-revocation node3.example.com")
	s.wantEmptyList()
}

// missRevocation runs a revoking command while noded on node3 is stopped.
func (s useSite) missRevocation(command string) {
	s.t.Helper()
	s.AwaitIdle(s.t)
	s.target.want(0, "systemctl reset-failed rolekey-noded && systemctl stop rolekey-noded")
	s.want(3, command)
	s.want(0, passTolerance)
}

// logInUntilRemoval: neither a login just before the removal nor one that races with it is a use.
func (s useSite) logInUntilRemoval() {
	s.want(0, logIn+" && gnt-cluster admin remove $p", "Remaining access of punctual: none\n")

	s.want(0, "gnt-cluster admin add $p --ssh-key $p.pub")
	s.want(0, `{ while accepts -F /dev/null 192.0.2.13; do touch looping; done; touch looping; } >/dev/null &
until [ -e looping ]; do sleep 0.05; done
gnt-cluster admin remove $p && wait`, "Remaining access of punctual: none\n")
	s.wantEmptyList()
}

// useWhileNodedIsStopped also checks which commands the entry affects, and the printed advice.
func (s useSite) useWhileNodedIsStopped() {
	s.want(0, logIn)
	s.missRevocation("gnt-cluster admin remove $p")
	s.want(0, logIn)
	s.target.want(0, "systemctl start rolekey-noded")
	use := s.wantUse(s.person, 1, "192.0.2.11")

	s.want(3, "gnt-cluster remaining", "A revoked key was used after its revocation.\n")
	s.want(3, "gnt-cluster status", "has opened root's account after its revocation")
	s.want(3, "gnt-cluster admin remove $p", usedVerdict)
	s.want(0, "! { gnt-cluster remaining; gnt-cluster remaining --entries; gnt-cluster status; gnt-cluster admin remove $p; } 2>&1 |"+
		"grep -E 'may still work|does not expire|no bound'")
	s.WantAgreement(s.t, agreement.DescribeEntry(use))
	if metrics := s.ReadMetrics(s.t); !regexp.MustCompile(`(?m)^rolekey_remaining_access\{.*"used-after-revocation".*\} 1$`).MatchString(metrics) {
		s.t.Errorf("the metrics lack the entry:\n%s", metrics)
	}

	s.want(0, `$(gnt-cluster remaining | grep -o 'gnt-cluster audit .*') --event ssh_login | grep -c " $p  *logged in"`, "2\n")
	s.want(0, "gnt-cluster audit --event revoked_key_used", "1 login to node3.example.com with a revoked key of stopped")

	colleague := site{s.Machine, s.t, "colleague"}
	colleague.addPerson()
	colleague.want(0, "gnt-cluster admin remove $p", "Remaining access of colleague: none\n")
	s.want(0, `printf '[admin.alice]\nssh_keys = ["%s"]\n' "$(cat alice.pub)" >team.toml && gnt-cluster admin apply team.toml`)
	s.want(0, "gnt-node modify -C yes node3 && gnt-node modify -C no node3 && gnt-cluster renew-crypto --new-ssh-keys -f")
	s.MustWhenIdle(s.t, "gnt-cluster verify")

	// A readmission keeps the entry, and the logins that it allows do not count.
	s.want(0, "gnt-cluster admin add $p --ssh-key $p.pub && "+logIn)
	s.want(3, "gnt-cluster admin remove $p", usedVerdict)
	if later := s.wantUse(s.person, 1, "192.0.2.11"); later.ID != use.ID {
		s.t.Errorf("the ID has changed from %s to %s", use.ID, later.ID)
	}
	s.dismissUse()
}

// removeBesideOwnLine removes the person, who has a hand-written line on node3.
func (s useSite) removeBesideOwnLine() {
	s.want(0, toTarget+"'cat >>.ssh/authorized_keys' <$p.pub")
	s.want(3, "gnt-cluster admin remove $p", "a line that Rolekey did not write")
	s.want(0, passTolerance)
}

// useHandWrittenLine: further logins update the entry, and one after the dismissal makes a new entry.
func (s useSite) useHandWrittenLine() {
	s.removeBesideOwnLine()
	s.want(0, logIn)
	s.awaitCount(1)
	first := s.wantUse(s.person, 1, "192.0.2.11")

	s.want(0, logIn+" && "+logIn)
	s.awaitCount(3)
	third := s.wantUse(s.person, 3, "192.0.2.11")
	if third.ID != first.ID || !third.Logins.First.Equal(first.Logins.First) || !third.Logins.Last.After(first.Logins.Last) {
		s.t.Errorf("%s with %+v has become %s with %+v", first.ID, first.Logins, third.ID, third.Logins)
	}

	s.want(0, "dismiss && "+logIn)
	s.awaitCount(1)
	if next := s.readUse(); next.ID == first.ID {
		s.t.Errorf("the entry has returned with the dismissed ID %s", next.ID)
	}
	s.want(3, "gnt-cluster admin remove $p --unmanaged-too", usedVerdict)
	s.dismissUse()
}

// exceedRateLimit: the entry also counts the logins that the audit log omits.
func (s useSite) exceedRateLimit() {
	s.removeBesideOwnLine()
	s.want(0, "for i in {1..100}; do "+logIn+" || exit; done")
	s.awaitCount(100)
	s.want(3, "gnt-cluster admin remove $p --unmanaged-too", usedVerdict)
	s.dismissUse()
}

func (s useSite) useKeyOfDemotedNode() {
	s.candidate.want(0, "cp /var/lib/rolekey/ssh/id $p")
	s.missRevocation("gnt-node modify -C no node2")
	s.candidate.want(0, logIn)
	s.target.want(0, "systemctl start rolekey-noded")
	s.wantUse("node2.example.com", 1, "192.0.2.12")

	s.want(3, "gnt-node modify -C no node2", usedVerdict, "Remaining access of node2: used after the revocation on node3.example.com\n")
	s.want(0, "gnt-node modify -C yes node2")
	s.wantUse("node2.example.com", 1, "192.0.2.12")
	s.dismissUse()
}

// useDuringBoot: sshd on node3 starts before noded, which a condition in its unit holds back.
func (s useSite) useDuringBoot() {
	const dropIn = "/etc/systemd/system/rolekey-noded.service.d/hold.conf"
	s.missRevocation("gnt-cluster admin remove $p")
	s.target.Write(s.t, dropIn, "[Unit]\nConditionPathExists=/run/released\n", 0o644)
	s.target.Reboot(s.t)
	s.want(0, logIn)
	s.target.want(0, "rm "+dropIn+" && systemctl daemon-reload && systemctl start rolekey-noded")

	s.wantUse(s.person, 1, "192.0.2.11")
	awaitAudit(s.t, s.target.Machine, "ssh_login", s.person)
	s.dismissUse()
}

// useWhileCutOff: the session is still open when the map arrives. It is ended, and listed as a use.
func (s useSite) useWhileCutOff() {
	s.target.Write(s.t, s.person, s.Must(s.t, "cat "+s.person), 0o600)
	s.AwaitIdle(s.t)
	s.target.want(0, "ip link set eth0 down")
	s.want(3, "gnt-cluster admin remove $p")
	s.target.want(0, passTolerance+" && $ssh -MS $p.sock -Nf 127.0.0.1 >/dev/null 2>&1 && ssh -S $p.sock x true")
	s.target.want(0, "ip link set eth0 up")

	s.wantUse(s.person, 1, "127.0.0.1")
	s.target.await("! ssh -S $p.sock -o ProxyCommand=false x true")
	s.dismissUse()
}

// replaceSharedKey: the candidates' logins with the shared key are no uses, whatever replaces that key.
func (s useSite) replaceSharedKey() {
	s.want(0, "gnt-cluster modify --ssh-key-mode=shared")
	s.want(0, "systemd-run -qu working sh -c 'while :; do ssh -o BatchMode=yes node3.example.com true; done'")
	for _, command := range []string{
		"gnt-cluster verify",
		"gnt-cluster renew-crypto --new-ssh-keys -f",
		"gnt-node modify -C no node2",
		"gnt-cluster verify",
		"gnt-node modify -C yes node2",
		"gnt-cluster modify --ssh-key-mode=per-candidate",
	} {
		s.MustWhenIdle(s.t, command)
	}
	s.want(0, "systemctl stop working")
	s.wantEmptyList()
}

// outlastMasterAndNode: the entry survives a restart of masterd, a failover and the node's removal.
func (s useSite) outlastMasterAndNode() {
	s.missRevocation("gnt-cluster admin remove $p")
	s.want(0, logIn)
	s.target.want(0, "systemctl start rolekey-noded")
	use := s.wantUse(s.person, 1, "192.0.2.11")
	s.AwaitIdle(s.t)

	s.want(0, "systemctl restart rolekey-masterd")
	s.await("gnt-cluster master-failover --to node2.example.com")
	s.candidate.wantUse(s.person, 1, "192.0.2.11")

	s.candidate.want(0, "gnt-node remove node3 && dismiss machine-")
	if kept := s.candidate.wantUse(s.person, 1, "192.0.2.11"); kept.ID != use.ID || strings.Contains(kept.Remedy, "--node") {
		s.t.Errorf("%+v has become %+v", use, kept)
	}
	s.candidate.want(0, "dismiss && gnt-cluster remaining", "No remaining access.\n")
}
