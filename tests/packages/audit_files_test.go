package packages

import (
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestAuditLogUpkeep: the logs stay complete whatever a site's logrotate or administrator does to their files, or
// the status says what is wrong. The parts build on each other.
func TestAuditLogUpkeep(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	machines.OnSupported(t, func(t *testing.T, system machines.System) {
		deb := machines.Deb(t)
		all := system.Start(t, "node1", "node2").Machines
		for _, m := range all {
			m.Install(t, deb)
		}
		all[0].Must(t, "rolekey cluster init cluster.example.com --no-recovery-key --candidate-pool-size 1 --map-lease 15s")
		all[1].Must(t, "noded join -", all[0].Must(t, "rolekey node add node2.example.com"))

		s := site{all[0], t, "alice"}
		s.addPerson()
		s.rotateAmongHostileSettings()
		s.breakMasterdLog(all[0], "bob")
		s.breakMasterdLog(all[1], "carol")
		s.deleteNodedLog()
		s.dropLogins()
		s.useTemporaryKey()
		s.stopWithBrokenLog()
	})
}

const hostileLogrotate = `create 0640 root utmp
su nobody nogroup
size 1G
minsize 1G
minage 99
maxage 1
rotate 0
start 7
copy
copytruncate
renamecopy
olddir /var/tmp
extension .log
dateext
dateformat .%d.old
compresscmd /bin/false
compressoptions --bad
compressext .xz
nodelaycompress
shred
mail root
mailfirst
sharedscripts
include /etc/logrotate.d/rolekey
`

func (s site) rotateAmongHostileSettings() {
	s.Write(s.t, "/etc/logrotate.conf", hostileLogrotate, 0o644)
	s.want(0, "cd /var/log/rolekey && chown daemon:adm noded-audit.log && chmod 660 noded-audit.log")
	for _, tag := range []string{"one", "two", "three"} {
		s.want(0, "gnt-cluster add-tags "+tag+" && gnt-cluster audit >/dev/null && logrotate -f /etc/logrotate.conf")
		s.await("grep -q access_listed /var/log/rolekey/noded-audit.log")
	}

	s.want(0, "cd /var/log/rolekey && stat -c '%n %a %U %G' *.log && gzip -t *.gz && echo *.log.*",
		"noded-audit.log 660 daemon adm", "masterd-audit.log 640 rolekey rolekey",
		"masterd-audit.log.1 masterd-audit.log.2.gz masterd-audit.log.3.gz noded-audit.log.1 noded-audit.log.2.gz noded-audit.log.3.gz\n")
	s.want(0, "gnt-cluster audit --person $p --event change_committed", "added the administrator alice")
}

// breakMasterdLog: while masterd on m may not open its log, the status warns. The first remedy ends that, and the
// addition of person, which happens meanwhile, is not lost.
func (s site) breakMasterdLog(m *machines.Machine, person string) {
	const show = "gnt-cluster status --json"
	m.Must(s.t, "chown root:utmp /var/log/rolekey/masterd-audit.log && systemctl reload rolekey-masterd")
	site{s.Machine, s.t, person}.addPerson()
	s.await(show + " | grep audit-unwritable")
	s.want(3, "gnt-cluster audit --json", "audit-pending")

	status := s.Must(s.t, "gnt-cluster status || true")
	if !strings.Contains(status, m.Name+".example.com") || !strings.Contains(status, "masterd cannot write its audit log") {
		s.t.Errorf("the status does not name masterd on %s:\n%s", m.Name, status)
	}
	if cause := m.Must(s.t, regexp.MustCompile(`journalctl .*`).FindString(status)); !strings.Contains(cause, "permission denied") {
		s.t.Errorf("the printed command does not show the cause:\n%s", cause)
	}

	m.Must(s.t, regexp.MustCompile(`systemd-tmpfiles .*`).FindString(status))
	s.await("gnt-cluster status && ! " + show + " | grep audit-unwritable")
	s.want(0, "gnt-cluster audit --event change_committed --person "+person, "added the administrator "+person)
}

func (s site) deleteNodedLog() {
	s.want(0, "rm /var/log/rolekey/noded-audit.log && $ssh root@192.0.2.11 true")
	s.await("cd /var/log/rolekey && grep -q access_listed noded-audit.log && grep ssh_login noded-audit.log | grep $p")
}

// dropLogins: a setting that hides logins is a notice, whose command finds that setting.
func (s site) dropLogins() {
	s.want(0, "configure 'LogLevel ERROR'")
	s.await("gnt-cluster status | grep LogLevel")
	s.want(0, "gnt-cluster status", "All is well", "NOTICE: node1.example.com: SSH logins are missing")
	s.want(0, "$(gnt-cluster status | grep -o 'grep -ri .*')", "10-site.conf:LogLevel ERROR")

	s.want(0, "configure 'LogLevel INFO'")
	s.await("$ssh root@192.0.2.11 true && ! gnt-cluster status | grep LogLevel")
}

func (s site) useTemporaryKey() {
	s.want(0, `set -e; ssh-keygen -q -t ed25519 -N '' -C temporary -f vendor; keys=/root/.ssh/authorized_keys
cat vendor.pub >>$keys; `+sshAs("vendor")+`true; sed -i /temporary/d $keys`)
	s.await("grep unmanaged_key /var/log/rolekey/noded-audit.log | grep removed | grep temporary")
	s.await("grep ssh_login /var/log/rolekey/noded-audit.log | grep temporary")
	s.want(0, "gnt-cluster audit access --on $(date -u +%F) --node node1 --json", "temporary")

	s.want(0, `echo "cert-authority $(cat vendor.pub)" >>/root/.ssh/authorized_keys`)
	s.await("grep unmanaged_key /var/log/rolekey/noded-audit.log | grep failed")
}

func (s site) stopWithBrokenLog() {
	for _, daemon := range []string{"masterd", "noded"} {
		s.want(0, "d="+daemon+"; rm /var/log/rolekey/$d-audit.log && mkdir /var/log/rolekey/$d-audit.log && systemctl stop rolekey-$d")
		s.await("journalctl -u rolekey-" + daemon + " | grep 'the last lines of the audit log are lost'")
	}
}
