package packages

import (
	"testing"

	"rolekey/tests/harness/machines"
)

// TestG4GapsAreExplained has a machine of its own, because systemd accepts only 50 connections in 30 s at
// sshd's unix socket, and TestG4NoneIsProved uses nearly all of them.
func TestG4GapsAreExplained(t *testing.T) {
	t.Parallel()
	m := startSite(t, machines.Debian13)
	for _, c := range []struct {
		person string
		run    func(site)
	}{
		{"lasting", site.keepLastingGaps},
		{"twofactor", site.demandSecondFactorOfOthers},
	} {
		t.Run(c.person, func(t *testing.T) {
			s := site{m, t, c.person}
			s.addPerson()
			c.run(s)
			s.want(0, "gnt-cluster admin remove $p", ": none\n")
		})
	}
}

// wantGap checks that all three commands say the texts, and that the status has the headline.
func (s site) wantGap(headline string, texts ...string) {
	s.t.Helper()
	s.AwaitIdle(s.t)
	s.want(0, "gnt-cluster remaining", texts...)
	s.want(0, "gnt-cluster verify", texts...)
	s.want(0, "gnt-cluster status", append(texts, headline, "none found; not checked")...)
}

// keepLastingGaps: lasting properties of the site keep the headline, a failure beside them changes it,
// and the printed remedies work.
func (s site) keepLastingGaps() {
	s.want(0, `set -e; configure 'AllowUsers root@192.0.2.0/24'; useradd -m git; mkdir /home/git/.ssh
echo "cert-authority $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/home/git/.ssh/authorized_keys
gnt-cluster admin remove $p`, "none found; not checked")
	s.wantGap("All is well", "line 1 of /home/git/.ssh/authorized_keys", "add root@127.254.0.0/16 and root@::1 to AllowUsers")

	s.want(0, "truncate -s 2M /home/git/.ssh/authorized_keys2")
	s.wantGap("not checked everywhere", "/home/git/.ssh/authorized_keys2")

	s.want(0, `set -e; rm -r /home/git/.ssh
sed -i 's|$| root@127.254.0.0/16 root@::1|' /etc/ssh/sshd_config.d/10-site.conf; systemctl reload ssh`)
	s.await("ssh-keyscan 127.0.0.1")
	s.want(0, "gnt-cluster remaining", "No remaining access.\n")

	s.want(0, "configure && sed -i.old '/^passwd:/s/$/ ldap/' /etc/nsswitch.conf")
	defer s.want(0, "mv /etc/nsswitch.conf.old /etc/nsswitch.conf")
	s.wantGap("All is well", "ldap in /etc/nsswitch.conf")
}

// demandSecondFactorOfOthers: the journal has only the password, and root's settings show no second factor.
func (s site) demandSecondFactorOfOthers() {
	s.want(0, `set -e; useradd -m -G sudo two; echo two:second | chpasswd; install -D -m 644 $p.pub /home/two/.ssh/authorized_keys
configure 'ExposeAuthInfo yes' 'AuthenticationMethods publickey,password' 'Match User root' 'AuthenticationMethods publickey'
printf '#!/bin/sh\necho second\n' >second; chmod +x second
SSH_ASKPASS=/root/second SSH_ASKPASS_REQUIRE=force ssh -o StrictHostKeyChecking=no -i $p -MS two.sock -Nf two@127.0.0.1 >/dev/null 2>&1
ssh -S two.sock x true; rm /home/two/.ssh/authorized_keys`)
	defer s.want(0, "configure")

	s.want(3, "gnt-cluster admin remove $p", "two has a connection")
	s.want(0, "ssh -S two.sock -O exit x")
	s.await("! pgrep -u two sshd")
}
