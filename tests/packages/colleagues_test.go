package packages

import (
	"fmt"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestG4ColleaguesKeepWorking: removals and demotions give no false alarm, and end no connection of a
// colleague. Debian 12's sshd has other processes and no unix socket.
func TestG4ColleaguesKeepWorking(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	for _, system := range []machines.System{machines.Debian12, machines.Debian13} {
		t.Run(system.Name, func(t *testing.T) {
			t.Parallel()
			m, others := startSiteWith(t, system, "node2")
			s := site{m, t, "leaver"}
			s.addPerson()
			s.removeAmongColleagues(rounds{removals: 100, demotions: 20, paused: 10}, others...)
		})
	}
}

// rounds says how often access is revoked.
type rounds struct {
	removals, demotions int
	paused              int // further ones of each kind, while noded gets nothing from the journal
}

// container runs an sshd with files of its own, in the machine's network. It accepts the key in $1.
const container = `set -e; mkdir -p /srv/box; mount -t tmpfs -o mode=755 tmpfs /srv/box; cd /srv/box
mkdir -p usr dev proc tmp run/sshd; cp -a /etc /bin /lib* .; mount --rbind /usr usr; mount --rbind /dev dev
install -D -m 600 "$1" root/.ssh/authorized_keys
exec chroot . /usr/sbin/sshd -D -f /dev/null -p 2200
`

// colleague logs in as alice, and records how the connection ended.
const colleague = `#!/bin/sh
ssh -F /dev/null -E /root/alice.log -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o LogLevel=ERROR -i /root/alice "$@"
echo "exit $?: $*" >>/root/alice.log
`

// startColleagues: alice logs in and out all the time and has left a job, a scanner is connected,
// and a user imitates sshd. root has a console login and a job of cron, and the person is logged in to a
// container. sshd blocks the address of the idle connections after two minutes.
func (s site) startColleagues() {
	s.Write(s.t, "colleague", colleague, 0o700)
	s.want(0, `./colleague 127.0.0.1 'nohup sleep 7001 >/dev/null 2>&1 &'
systemd-run -qu colleague -d sh -c 'while :; do ./colleague 127.0.0.1 sleep 0.1; done'
systemd-run -qu scanner bash -c 'exec sleep 7002 3<>/dev/tcp/192.0.2.11/22'
systemd-run -qu imitator --uid nobody bash -c 'exec -a "sshd-session: root@pts/9" cat </dev/tcp/192.0.2.11/22'`)
	s.Write(s.t, "box", container, 0o600)
	s.want(0, `systemd-run -qu box unshare -mpf bash /root/box /root/$p.pub &&
systemd-run -qu console -p PAMName=login -p User=root sleep 7010 &&
echo '@reboot root sleep 7011' >/etc/cron.d/job && rm -f /run/crond.reboot && systemctl restart cron`)
	s.Await(s.t, `grep session- /proc/$(systemctl show -P MainPID console)/cgroup && pgrep -fx 'sleep 7011' && ss -Hltn sport 2200 | grep .`)
	s.want(0, "$ssh -p 2200 -M -S box.sock -N -f 127.0.0.1 >/dev/null 2>&1")
}

// alice has two connections in each round. The files in which sshd names keys identify neither: one
// has lost its file, and the other is idle and begins together with the person's.
const (
	openTunnels = `./colleague -MS first.sock -Nf 127.0.0.1 >/dev/null 2>&1 && ssh -S first.sock x 'rm $SSH_USER_AUTH' || exit
./colleague -MS second.sock -Nf 127.0.0.1 >/dev/null 2>&1 &
`
	closeTunnels = `for s in first second; do ssh -S $s.sock -o ProxyCommand=false x true && ssh -S $s.sock -O exit x && rm -f $s.sock || exit; done`
)

// removeAmongColleagues removes the person and demotes the other nodes, again and again.
func (s site) removeAmongColleagues(r rounds, others ...*machines.Machine) {
	defer s.want(0, "systemctl stop 'colleague*' 'scanner*' 'imitator*' 'box*'")
	s.startColleagues()
	receipt := fmt.Sprintf("%d of %[1]d nodes: key removed, sshd refuses it, 1 session ended", 1+len(others))
	connect := func() { s.want(0, openTunnels+"$ssh -MS $p.sock -Nf 127.0.0.1 >/dev/null 2>&1 && wait") }
	for n := range r.removals + r.paused {
		s.want(0, "rm -f $p.sock && gnt-cluster admin add $p --ssh-key $p.pub")
		s.revokeAccess(n >= r.removals, connect, "gnt-cluster admin remove $p", receipt)
		s.want(255, "ssh -S $p.sock -o ProxyCommand=false x true")
	}
	if len(others) > 0 {
		site{s.Machine, s.t, "carol"}.addPerson() // alice logs in too often for each login to be audited
	}
	for _, node := range others {
		node.Write(s.t, "carol", s.Must(s.t, "cat carol"), 0o600)
		for n := range r.demotions + r.paused {
			s.demoteBastion(node, n >= r.demotions)
		}
	}
	s.want(1, "grep -v '^exit 0:' alice.log")
	s.t.Logf("%+v; logins of alice: %s", r, s.Must(s.t, "wc -l <alice.log"))
	s.want(0, "ssh -S box.sock -o ProxyCommand=false x true && noded check", "sshd listens at 0.0.0.0:22", ": alice")
}

// demoteBastion: the node's own connection ends, and the one that carol has made from there stays.
// The address decides about a connection whose key noded does not know yet, so hers is audited first.
func (s site) demoteBastion(node *machines.Machine, pausesJournal bool) {
	name := node.Name + ".example.com"
	s.AwaitIdle(s.t)
	node.Must(s.t, "rm -f *.sock && "+sshAs("carol")+"-MS carol.sock -Nf >/dev/null 2>&1")
	from := node.Must(s.t, `ssh -S carol.sock x 'set -- $SSH_CONNECTION; printf %s $1:$2'`)
	s.await(`grep -F '"remote":"` + from + `"' /var/log/rolekey/noded-audit.log | grep carol`)
	connect := func() {
		s.want(0, openTunnels+"wait")
		node.Must(s.t, "ssh -MS own.sock -Nf node1.example.com >/dev/null 2>&1")
	}
	s.revokeAccess(pausesJournal, connect, "gnt-node modify -C no "+name, "refuse its certificate and SSH key")
	node.Must(s.t, "! ssh -S own.sock -o ProxyCommand=false x true && ssh -S carol.sock -o ProxyCommand=false x true && ssh -S carol.sock -O exit x")
	s.want(0, "gnt-node modify -C yes "+name)
}

// revokeAccess runs one round. While the journal is paused, the command may list connections.
func (s site) revokeAccess(pausesJournal bool, connect func(), command, receipt string) {
	if !pausesJournal {
		connect()
		s.want(0, command, receipt, ": none\n")
		s.want(0, closeTunnels)
		return
	}
	s.want(0, "kill -STOP $(follower)")
	connect()
	s.want(0, command+"; code=$?; kill -CONT $(follower) && [[ $code = [03] ]]")
	s.await("gnt-cluster remaining | grep -Fx 'No remaining access.'")
	s.want(0, closeTunnels)
}
