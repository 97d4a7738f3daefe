package packages

import (
	"fmt"
	"testing"

	"rolekey/tests/harness/example"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

const nginxGrants = `[authority.web]
[grant.web]
to = ["node:node1.example.com"]
certificate = "web"
use = ["server"]
reload = "nginx.service"
check = "localhost:443"
[grant.client]
to = ["tag:client"]
certificate = "web"
use = ["client"]
`

// TestAdviceWorksAndDoesNoHarm provokes a finding, runs its remedies as they are printed, and sees it go.
// A colleague's session and a web site must survive all of them.
func TestAdviceWorksAndDoesNoHarm(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	m, others := startSiteWith(t, machines.Debian13.With("curl", "nginx"), "node2")
	m.Write(t, "/root/grants.toml", nginxGrants, 0o644)
	m.Must(t, "gnt-node add-tags node1.example.com client && gnt-cluster grants apply grants.toml")
	m.Write(t, "/etc/nginx/conf.d/tls.conf", example.ReadText(t, "../../examples/nginx/tls.conf"), 0o644)
	m.Must(t, "systemctl restart nginx")
	for i, c := range []struct {
		name string
		run  func(s, other site)
	}{
		{"refused reload", site.refuseReload},
		{"unchanged grants", site.applyOtherGrant},
		{"killed service", site.killService},
		{"stopped noded", site.stopNoded},
		{"stopped sshd", site.stopSSHD},
		{"no common key exchange", site.restrictKeyExchange},
		{"no Include", site.dropInclude},
		{"emergency key", site.revokeEmergencyKey},
		{"unmanaged line", site.disableUnmanagedLine},
		{"other account", site.logOutOtherAccount},
		{"processes", site.endProcesses},
		{"own key", site.replaceOwnKey},
		{"backup", site.mistypeBackup},
		{"offline node", site.renewWithOfflineNode},
		{"removed machine", site.letMachineLeave},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := site{m, t, fmt.Sprint("person", i)}
			m.AwaitIdle(t)
			c.run(s, site{others[0], t, s.person})
			s.want(0, "pgrep -fx 'sleep 7000' && curl -sf http://localhost/ >/dev/null")
			s.await("gnt-cluster verify")
		})
	}
}

// readRemedy waits until a command prints a remedy that matches a pattern of grep, and returns the first.
func (s site) readRemedy(command, pattern string) string {
	s.t.Helper()
	return s.Await(s.t, s.formatScript("script -qc \""+command+`" /dev/null | tr -d '\r' >said; grep -m1 '^    `+pattern+"' said || ! cat said"))
}

func (s site) refuseReload(site) {
	const visit = "curl -sf --cacert /var/lib/rolekey/grants/web/ca.pem --cert both.pem https://node1.example.com/ -o /dev/null"
	const evidence = `gnt-cluster grants status --json | grep '"evidence": "`
	s.await(evidence + "confirmed'")
	s.want(0, "cp /var/lib/rolekey/grants/client/both.pem . && echo 'server { listen 22; }' >/etc/nginx/conf.d/new.conf")
	s.want(0, "gnt-node remove-tags node1.example.com client")
	s.await("gnt-cluster grants status | grep 'last revocation.*gnt-cluster grants renew web'")
	s.want(0, visit+" && "+evidence+"unconfirmed'")
	s.want(0, "gnt-cluster grants renew web || true")
	s.want(0, s.readRemedy("gnt-cluster verify", "[a-z].*nginx"))
	reload := s.readRemedy("gnt-cluster verify", "systemctl.*nginx")
	s.want(0, reload+visit) // too early, but harmless
	s.want(0, "rm /etc/nginx/conf.d/new.conf\n"+reload)
	s.await(evidence + "confirmed' && ! " + visit)
}

func (s site) applyOtherGrant(site) {
	s.want(0, `cp grants.toml more.toml && printf '[grant.ca]\nto = ["all"]\ntrust = "web"\nreload = "ssh.service"\n' >>more.toml`)
	s.want(0, "gnt-cluster grants apply more.toml", "is unconfirmed")
	s.want(0, `printf '[grant.ca2]\nto = ["all"]\ntrust = "web"\n' >>more.toml && gnt-cluster grants apply more.toml >said 2>&1 && ! grep unconfirmed said`)
	s.want(0, "gnt-cluster grants apply grants.toml")
}

func (s site) killService(site) {
	s.want(0, "systemctl kill -s KILL nginx; while systemctl -q is-active nginx; do :; done")
	s.want(0, s.readRemedy("gnt-cluster verify", "[a-z].*nginx"))
}

func (s site) stopNoded(other site) {
	other.want(0, "systemctl stop rolekey-noded")
	other.want(0, s.readRemedy("gnt-cluster verify", "[a-z]"))
}

func (s site) stopSSHD(other site) {
	other.want(0, "systemctl stop ssh")
	other.want(0, s.readRemedy("gnt-cluster verify", "systemctl.*ssh"))
}

func (s site) restrictKeyExchange(other site) {
	defer other.want(0, "configure")
	other.want(0, "configure 'KexAlgorithms diffie-hellman-group16-sha512'")
	s.want(0, "gnt-cluster verify >said 2>&1 && ! grep 'not checked' said")
	other.want(0, "configure 'KexAlgorithms sntrup761x25519-sha512@openssh.com'")
	s.want(0, "gnt-cluster verify", "logins were not checked")
	other.want(0, "rm /etc/ssh/ssh_host_* && ssh-keygen -A && systemctl restart ssh rolekey-noded")
	s.await("gnt-node accept-host-keys -f node2.example.com; ssh -o BatchMode=yes node2.example.com true")
}

func (s site) dropInclude(other site) {
	const restart = " /etc/ssh/sshd_config && systemctl reset-failed && systemctl restart ssh rolekey-noded"
	defer other.want(0, "sed -i s/^#Include/Include/"+restart)
	other.want(0, "sed -i s/^Include/#Include/"+restart)
	other.await("noded check 2>&1 | grep 'by the journal alone'")
	s.MustWhenIdle(s.t, "gnt-cluster verify")
}

func (s site) revokeEmergencyKey(site) {
	s.want(0, "ssh-keygen -qt ed25519 -N '' -C emergency -f $p && cat $p.pub >>.ssh/authorized_keys")
	s.want(0, "gnt-cluster admin add $p --ssh-key $p.pub", "this is an emergency key")
	s.want(3, "gnt-cluster admin remove $p", "install another emergency key first", "disabling that emergency key")
	s.useRevokedKey("127.0.0.1")
	s.want(0, s.readRemedy("gnt-cluster remaining", ".*--unmanaged-too"))
}

func (s site) disableUnmanagedLine(site) {
	s.addPerson()
	s.want(0, "ssh-keygen -qt ed25519 -N '' -f kept && cat kept.pub $p.pub >>.ssh/authorized_keys")
	s.want(3, "gnt-cluster admin remove $p")
	s.want(0, s.readRemedy("gnt-cluster admin remove $p", "[a-z]"))
	s.want(0, "! accepts 127.0.0.1 && accepts -i kept 127.0.0.1")
}

func (s site) logOutOtherAccount(site) {
	s.addPerson()
	s.want(0, "useradd -mG sudo deploy && install -D -o deploy $p.pub ~deploy/.ssh/authorized_keys")
	s.want(0, "$ssh -f deploy@127.0.0.1 sleep 7031 >/dev/null 2>&1")
	s.want(3, "gnt-cluster admin remove $p", "take the key out of that account's file")
	s.want(0, "rm ~deploy/.ssh/authorized_keys\n"+s.readRemedy("gnt-cluster admin remove $p", "[a-z]"))
	s.await("! pgrep -u deploy && gnt-cluster admin remove $p")
}

func (s site) endProcesses(site) {
	s.addPerson()
	s.want(0, leaveJob)
	s.want(3, "gnt-cluster admin remove $p")
	s.want(0, s.readRemedy("gnt-cluster admin remove $p", "[a-z]"))
	s.want(1, findJob)
}

func (s site) replaceOwnKey(site) {
	s.addPerson()
	defer s.want(0, "rm .ssh/config")
	s.want(0, `ssh-keygen -qt ed25519 -N '' -f next &&
printf 'Host own\nHostName 127.0.0.1\nIdentitiesOnly yes\nStrictHostKeyChecking no\nIdentityFile /root/%s\n' $p >.ssh/config`)
	s.want(0, "gnt-cluster admin modify $p --ssh-key next.pub --via own >said 2>&1; cat said; ! grep -q Failure said", "connection will end")
	s.await("! accepts 127.0.0.1 && accepts -i next 127.0.0.1")
}

func (s site) mistypeBackup(site) {
	s.want(0, "for n in 1 2; do gnt-cluster backup old --recipient alice.pub || exit; done; sha256sum old alice alice.pub >sums")
	s.want(1, "gnt-cluster backup old --recipient alice.pub --identity alice", "add --verify")
	s.want(1, "gnt-cluster backup --recipient alice.pub alice", "holds a key")
	s.want(0, "sha256sum -c sums && gnt-cluster backup old --identity alice --verify")
}

func (s site) renewWithOfflineNode(site) {
	s.want(0, "gnt-node modify -O yes node2.example.com")
	s.want(0, "gnt-cluster renew-crypto -f --new-node-certificates", "until it is set online")
	s.want(0, "gnt-node modify -O no node2.example.com")
	s.await("gnt-cluster verify >said 2>&1 && ! grep -i 'old certificates' said")
}

func (s site) letMachineLeave(other site) {
	other.want(0, "systemctl stop rolekey-noded && echo '# kept' >>.ssh/authorized_keys")
	leave := s.readRemedy("gnt-node remove --yes node2.example.com; gnt-cluster remaining", "noded leave")
	other.want(0, "systemctl reset-failed && systemctl start rolekey-noded\n"+leave)
	other.want(0, "grep -q '# kept' .ssh/authorized_keys && ! grep ssh-ed25519 .ssh/authorized_keys")
}
