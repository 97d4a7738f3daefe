package packages

import (
	"fmt"
	"testing"
	"time"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/waittest"
)

// fault has the commands that disturb a source of evidence, and that repair it.
type fault struct{ begin, end string }

// source has the faults of a source of evidence. A late answer takes three seconds.
type source struct{ fails, hangs, late fault }

// disturbProcess returns the faults of the process whose PID a command prints.
func disturbProcess(printPID string, fails fault) source {
	pause, resume := "pid=$("+printPID+") && [ $pid -gt 1 ] && kill -STOP $pid", "kill -CONT $("+printPID+")"
	return source{fails, fault{pause, resume}, fault{
		pause + ` && systemd-run -qu delay sh -c "while sleep 3; do kill -CONT $pid; sleep 0.2; kill -STOP $pid; done"`,
		"systemctl stop delay && " + resume,
	}}
}

// disturbProgram returns the faults of a program. Only noded sees the script that replaces it.
func disturbProgram(path string) source {
	const inNoded = "nsenter -m -t $(mainpid rolekey-noded) "
	prepend := func(line string) fault {
		return fault{
			fmt.Sprintf(`cp -u %[1]s /opt && printf '#!/bin/sh\n%[2]s\nexec /opt/%%s "$@"\n' $(basename %[1]s) >/opt/fault &&
chmod +x /opt/fault && %[3]s mount --bind /opt/fault %[1]s`, path, line, inNoded),
			inNoded + "umount -l " + path + " && rm /opt/fault",
		}
	}
	return source{prepend("exit 1"), prepend("while [ -e /opt/fault ]; do sleep 0.5; done"), prepend("sleep 3")}
}

func combineSources(a, b source) source {
	combine := func(a, b fault) fault { return fault{a.begin + " && " + b.begin, a.end + " && " + b.end} }
	return source{combine(a.fails, b.fails), combine(a.hangs, b.hangs), combine(a.late, b.late)}
}

const mountHome = "bindfs -o attr_timeout=0,entry_timeout=0 /srv/deploy /home/deploy"

var (
	// sshd drops new connections while others use up MaxStartups.
	sshdListener = disturbProcess("mainpid ssh", fault{
		`systemd-run -qu crowd -p Type=notify -p NotifyAccess=all bash -c 'for n in 1 2 3 4; do exec {fd}<>/dev/tcp/127.0.0.1/22; read <&$fd; done; systemd-notify --ready; sleep infinity'`,
		"systemctl stop crowd",
	})
	sshdProgram = disturbProgram("/usr/sbin/sshd")
	journal     = combineSources(disturbProgram("/usr/bin/journalctl"), disturbProcess("follower", fault{"kill $(follower)", "true"}))
	logind      = disturbProcess("mainpid systemd-logind", fault{"systemctl mask --now systemd-logind", "systemctl unmask systemd-logind && systemctl start systemd-logind"})
	systemctl   = disturbProgram("/usr/bin/systemctl")
	home        = disturbProcess("pgrep -x bindfs", fault{"kill -KILL $(pgrep -x bindfs)", "umount -l /home/deploy && " + mountHome})
	port        = disturbProcess("mainpid port", fault{"systemctl stop port", "systemctl start port"})
)

// problem is something that Rolekey must report, or end. Its strings are commands.
type problem struct {
	before, during string // create it, before and during the fault
	exists         string // succeeds while it exists; empty: until the repair
	repair         string
	reports        []report
	isAccepted     bool // sshd accepts the key, so no receipt may say that all nodes refuse it
	isEnded        bool // by the first report's command, if the source answers
}

const (
	leaveJob  = `$ssh 127.0.0.1 'nohup sleep 7030 >/dev/null 2>&1 &'`
	findJob   = "pgrep -fx 'sleep 7030'"
	killJob   = "kill $(" + findJob + ")"
	grantCert = "/var/lib/rolekey/grants/web/both.pem"
	loadGrant = "gnt-cluster grants apply grants.toml && cp " + grantCert + " /run && systemctl reset-failed && systemctl restart port web"
)

var (
	keyOfEarlierConfiguration = problem{
		before: `cp $p.pub /etc/ssh/old_keys && configure 'MaxStartups 4' 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/old_keys' && rm /etc/ssh/sshd_config.d/10-site.conf`,
		repair: "configure", reports: listRemovalReports(""), isAccepted: true,
	}
	// No offer finds this line, because it has from=.
	keyInNewFile = problem{
		during: `echo "from=\"192.0.2.11\" $(cat $p.pub)" >/etc/ssh/$p && configure "AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/$p"`,
		repair: "configure", reports: listRemovalReports(""),
	}
	keyOfSocketUnit = problem{
		during: "cp $p.pub /etc/ssh/rescue_keys && systemctl start rescue.socket",
		repair: "systemctl stop rescue.socket", reports: listRemovalReports(""), isAccepted: true,
	}
	keyInHome = problem{
		before: "install -D -o deploy $p.pub /srv/deploy/.ssh/authorized_keys",
		repair: "rm /srv/deploy/.ssh/authorized_keys", reports: listRemovalReports(""),
	}
	connection = problem{
		during: `$ssh -MS $p.sock -Nf 127.0.0.1 >/dev/null 2>&1 && ssh -S $p.sock x 'rm $SSH_USER_AUTH'`,
		exists: "ssh -S $p.sock -o ProxyCommand=false x true", reports: listRemovalReports(""), isEnded: true,
	}
	earlierJob = problem{before: leaveJob, repair: killJob, reports: listRemovalReports("")}
	newJob     = problem{during: leaveJob, repair: killJob, reports: listRemovalReports("")}
	jobOfNode  = problem{during: `ssh node2.example.com "ssh node1.example.com 'nohup sleep 7030 >/dev/null 2>&1 &'"`, repair: killJob}
	jobToKill  = problem{before: leaveJob, exists: findJob, reports: listRemovalReports(" --kill-processes"), isEnded: true}

	failedUnit = problem{
		before: loadGrant,
		during: "systemctl kill -s KILL web && while systemctl -q is-active web; do :; done",
		repair: "systemctl start web", reports: grantReports,
	}
	ignoredReload = problem{
		before: loadGrant,
		during: "gnt-cluster grants renew web; ! cmp /run/both.pem " + grantCert,
		repair: loadGrant, reports: grantReports,
	}
	ignoredRestart = problem{before: loadGrant, during: ignoredReload.during + " && systemctl restart web", repair: loadGrant, reports: grantReports}
)

// assignToNode puts node2 and its demotion in the place of the person and the removal.
func assignToNode(p problem) problem {
	p.before = "gnt-node modify -C yes node2.example.com && grep -F 192.0.2.12 .ssh/authorized_keys | grep -o 'ssh-ed25519 [^ ]*' >$p.pub || exit\n" + p.before
	p.reports = demotionReports
	return p
}

// evidenceFiles: web opens its files at each reload, but its port presents a copy of the certificate.
var evidenceFiles = map[string]string{
	"/etc/systemd/system/web.service":     "[Service]\nExecStart=sleep infinity\nExecReload=sh -c 'cat /var/lib/rolekey/grants/web/* >/dev/null'\n",
	"/etc/systemd/system/port.service":    "[Service]\nExecStart=openssl s_server -quiet -www -accept 127.0.0.1:8443 -cert /run/both.pem\n",
	"/etc/systemd/system/rescue.socket":   "[Socket]\nListenStream=127.0.0.1:2222\nAccept=yes\n",
	"/etc/systemd/system/rescue@.service": "[Service]\nExecStart=-/usr/sbin/sshd -i -o AuthorizedKeysFile=/etc/ssh/rescue_keys\nStandardInput=socket\n",
	"/root/grants.toml": `[authority.web]
[grant.web]
to = ["node:node1.example.com"]
certificate = "web"
use = ["server"]
reload = "web.service"
check = "127.0.0.1:8443"
`,
}

// TestG4MissingEvidenceIsNoSuccess: each row has a problem that one source of evidence shows. While that
// source fails, hangs or answers late, no command says "none" or "ok". The time limits are the shipped ones.
func TestG4MissingEvidenceIsNoSuccess(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	m, _ := startSiteWith(t, machines.Debian13.With("bindfs"), "node2")
	stock := site{m, t, "leaver"}
	stock.addPerson()
	m.AwaitIdle(t)
	stock.wantVerdict(append(listRemovalReports(""), demotionReports...), clean)
	for path, text := range evidenceFiles {
		m.Write(t, path, text, 0o644)
	}
	stock.want(0, "[ -e /dev/fuse ] || mknod /dev/fuse c 10 229") // systemd-nspawn creates it from release 257 on
	stock.want(0, "useradd -G sudo deploy && install -d -o deploy /{home,srv}/deploy && "+mountHome)
	for i, row := range []struct {
		name    string
		source  source
		problem problem
	}{
		{"sshd/listener", sshdListener, keyOfEarlierConfiguration},
		{"sshd/settings", sshdProgram, keyInNewFile},
		{"journal/connection", journal, connection},
		{"journal/job", journal, newJob},
		{"logind/after the login", source{fault{begin: "systemctl restart systemd-logind"}, logind.hangs, logind.late}, earlierJob},
		{"logind/at the login", source{fails: logind.fails, late: logind.late}, newJob}, // a login hangs while logind does
		{"systemctl/socket", systemctl, keyOfSocketUnit},
		{"systemctl/kill", systemctl, jobToKill},
		{"home/key", home, keyInHome},
		{"sshd/demotion", sshdListener, assignToNode(keyOfEarlierConfiguration)},
		{"journal/demotion", journal, assignToNode(jobOfNode)},
		{"home/demotion", home, assignToNode(keyInHome)},
		{"systemctl/unit", systemctl, failedUnit}, // from here on, a demotion would rotate the grant's CA
		{"port/reload", port, ignoredReload},
		{"port/restart", port, ignoredRestart},
	} {
		run := func(name string, f fault) {
			if f.begin != "" {
				t.Run(row.name+"/"+name, func(t *testing.T) { site{m, t, fmt.Sprint(name, i)}.hideProblem(row.problem, f) })
			}
		}
		run("fails", row.source.fails)
		run("hangs", row.source.hangs)
		run("late", row.source.late)
	}
}

// hideProblem begins with the fault, so that Rolekey has no earlier answer to remember. The true answer
// follows, and then the repair.
func (s site) hideProblem(p problem, f fault) {
	s.await("follower")
	s.addPerson()
	s.want(0, p.before)
	s.AwaitIdle(s.t)
	defer func() {
		s.want(0, p.repair)
		s.awaitVerdict(p.reports, clean)
	}()
	s.rejectSuccess(p, f)
	if p.isEnded {
		s.awaitVerdict(p.reports, clean)
		s.want(0, "! "+p.exists)
	} else {
		s.awaitVerdict(p.reports, found)
	}
}

func (s site) rejectSuccess(p problem, f fault) {
	s.want(0, f.begin)
	defer s.want(0, f.end)
	s.want(0, p.during)
	for _, r := range p.reports {
		got, said := s.readVerdict(r)
		s.t.Logf("%s: %s", r.command, got)
		if p.isAccepted && claimsRefusal(said) {
			s.t.Errorf("%s says that sshd refuses the key:\n%s", r.command, said)
		}
		if got != clean {
			continue
		}
		if probe, err := s.Run(s.t.Context(), s.formatScript(p.exists)); err != nil || probe.Code == 0 {
			s.t.Errorf("%s hides the problem (%v):\n%s", r.command, err, said)
		}
	}
}

func (s site) checkVerdict(r report, want verdict) error {
	if got, said := s.readVerdict(r); got != want {
		return fmt.Errorf("%s: %s, want %s:\n%s", r.command, got, want, said)
	}
	return nil
}

func (s site) wantVerdict(reports []report, want verdict) {
	for _, r := range reports {
		if err := s.checkVerdict(r, want); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s site) awaitVerdict(reports []report, want verdict) {
	for _, r := range reports {
		wait := waittest.Wait{Limit: 2 * time.Minute, Every: time.Second}
		if _, err := wait.Poll(s.t.Context(), func() error { return s.checkVerdict(r, want) }); err != nil {
			s.t.Fatal(err)
		}
	}
}
