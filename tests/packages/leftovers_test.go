package packages

import (
	"encoding/json"
	"fmt"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestWorkSurvivesHarmlessChanges: neither the replacement of one's own key nor a node's maintenance leaves
// an error, and the entries can be dismissed while the processes go on.
func TestWorkSurvivesHarmlessChanges(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb := machines.Deb(t)
	set := machines.Debian13.Start(t, "node1", "node2")
	master, other := set.Machines[0], set.Machines[1]
	master.Install(t, deb)
	other.Install(t, deb)
	master.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key")
	other.Must(t, "noded join -", master.Must(t, "rolekey node add node2.example.com"))
	site{master, t, "bob"}.addPerson()
	s := site{master, t, "alice"}
	s.addPerson()

	s.want(0, `$ssh 127.0.0.1 'nohup sleep 7020 >/dev/null 2>&1 &'`)
	s.want(0, "ssh-keygen -q -t ed25519 -N '' -f new && gnt-cluster admin modify $p --add-ssh-key new.pub")
	s.want(3, "gnt-cluster admin modify $p --remove-ssh-key $(ssh-keygen -lf $p.pub | cut -d' ' -f2)", "sleep (")
	s.dismissLeftover("alice")

	master.AwaitIdle(t)
	other.Must(t, `ssh node1.example.com 'nohup sleep 7021 >/dev/null 2>&1 &'`)
	s.want(0, "gnt-node modify -O yes node2.example.com && gnt-node modify -O no node2.example.com")
	master.MustWhenIdle(t, "gnt-cluster remaining && gnt-cluster status")
	s.want(0, "gnt-node modify -D yes node2.example.com", "sleep (")
	s.want(0, "gnt-node modify -D no node2.example.com")
	master.MustWhenIdle(t, "gnt-cluster remaining && gnt-cluster status")

	s.want(3, "pgrep -fx 'sleep 7020' && pgrep -fx 'sleep 7021' && gnt-cluster admin remove $p", "sleep (")
	t.Run("connection to another account", func(t *testing.T) { site{master, t, ""}.demoteWithConnection(other) })
}

// demoteWithConnection: a node's connection to an account with a copy of root's key file outlasts its role.
func (s site) demoteWithConnection(node *machines.Machine) {
	s.AwaitIdle(s.t)
	s.want(0, "useradd -m -G sudo deploy && install -D -o deploy .ssh/authorized_keys ~deploy/.ssh/authorized_keys")
	node.Must(s.t, "ssh -N -f deploy@node1.example.com >/dev/null 2>&1")
	s.want(0, "gnt-node modify -C no node2.example.com")
	s.want(3, "gnt-cluster remaining", "deploy has the key in line", "deploy has a connection")
}

// dismissLeftover checks that a holder's processes are all that remains, and no error. Then it follows
// the first remedy.
func (s site) dismissLeftover(holder string) {
	s.t.Helper()
	var out struct{ Remaining remaining.List }
	err := json.Unmarshal([]byte(s.MustWhenIdle(s.t, "gnt-cluster remaining --json; [ $? = 3 ]")), &out)
	if l := out.Remaining; err != nil || len(l) != 1 || l[0].Holder.Name != holder || l[0].Reason != remaining.LeftRunning || l[0].Severity != remaining.Waiting {
		s.t.Fatalf("remaining: %v, %v", l, err)
	}
	s.WantAgreement(s.t, agreement.DescribeEntry(out.Remaining[0]))
	s.want(0, "gnt-cluster verify", "has left processes running", "if the processes may stay")
	s.want(0, remaining.FormatDismissal(out.Remaining[0].ID)+" && gnt-cluster remaining", "No remaining access")
}

// TestG4LeftoversAndLateJournal: the person's processes are listed wherever they are, and alice's go on.
func TestG4LeftoversAndLateJournal(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	m := startSite(t, machines.Debian13)
	for i, c := range []struct {
		name string
		run  func(site)
	}{
		{"paused journal", site.pauseJournal},
		{"paused reader", site.pauseReader},
		{"slow exit", site.exitSlowly},
		{"another scope", site.leaveScope},
		{"without PAM", site.leaveWithoutPAM},
		{"restart of logind", site.restartLogind},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := site{m, t, fmt.Sprint("leaver", i)}
			s.addPerson()
			c.run(s)
			s.want(0, "gnt-cluster admin remove $p && pgrep -fx 'sleep 7000'", "Remaining access of "+s.person+": none\n")
		})
	}
}

// pauseJournal: until journald answers, noded cannot tell the two idle connections apart.
func (s site) pauseJournal() {
	const journald = " $(systemctl show -P MainPID systemd-journald)"
	s.want(0, "kill -STOP"+journald)
	defer s.want(0, "kill -CONT"+journald)

	openIdle(s.t, s.Machine, "alice")
	s.want(0, "$ssh -M -S $p.sock -N -f 127.0.0.1 >/dev/null 2>&1")
	s.want(3, "gnt-cluster admin remove $p")

	s.want(0, "kill -CONT"+journald)
	s.Await(s.t, "! ssh -S "+s.person+".sock -O check x && gnt-cluster remaining")
	s.want(0, "ssh -S alice.sock -o ProxyCommand=false x true")
}

// pauseReader: if only the journalctl that follows the journal is late, noded looks the login up.
func (s site) pauseReader() {
	s.want(0, "kill -STOP $(follower)")
	defer s.want(0, "kill -CONT $(follower)")

	openIdle(s.t, s.Machine, s.person)
	s.await("gnt-cluster sessions | grep -w $p")
	s.want(0, "gnt-cluster admin remove $p", "1 session ended")
	s.want(255, "ssh -S $p.sock -o ProxyCommand=false x true")
}

// exitSlowly: like rsync, the program needs a moment after its connection has ended.
func (s site) exitSlowly() {
	s.want(0, `$ssh -f 127.0.0.1 'trap "exec sleep 0.7" HUP; sleep 7030 & wait' >/dev/null 2>&1`)
	s.Await(s.t, "pgrep -fx 'sleep 7030'")
}

func (s site) leaveScope() {
	s.want(0, `$ssh 127.0.0.1 'systemd-run -q --scope setsid -f sleep 7031 >/dev/null 2>&1'`)
	s.endByHand("sleep 7031")
}

func (s site) leaveWithoutPAM() {
	s.want(0, "configure 'UsePAM no' && useradd -m -p '*' guest && install -D -o guest alice.pub ~guest/.ssh/authorized_keys")
	defer s.want(0, "configure")
	s.want(0, `$ssh 127.0.0.1 'tmux new -d sleep 7032; setsid -f setpriv --reuid guest sleep 7032 >/dev/null 2>&1'`)
	s.want(0, sshAs("alice")+`'setsid -f sleep 7033 >/dev/null 2>&1' && $ssh -i alice guest@127.0.0.1 'setsid -f sleep 7034 >/dev/null 2>&1'`)
	s.endByHand("sleep 7032")
	s.want(0, "pgrep -fx 'sleep 7033' && pgrep -fx 'sleep 7034'")
}

// endByHand checks that a program is listed and not killed, and that the printed command ends it.
func (s site) endByHand(program string) {
	s.t.Helper()
	s.want(3, "gnt-cluster admin remove $p --kill-processes", "sleep (", "only their environment")
	s.want(0, "pgrep -fx '"+program+"'")
	s.want(0, `gnt-cluster remaining | grep -o 'for p in .*; done' | sh; true`)
	s.Await(s.t, "! pgrep -fx '"+program+"'")
}

func (s site) restartLogind() {
	s.want(0, sshAs("alice")+`'setsid -f sleep 7035 >/dev/null 2>&1' && $ssh 127.0.0.1 'env -i setsid -f sleep 7036 >/dev/null 2>&1'`)
	s.want(3, "gnt-cluster admin remove $p", "sleep (")
	s.want(3, "systemctl restart systemd-logind && loginctl && gnt-cluster admin remove $p", "sleep (")
	s.want(0, "gnt-cluster admin remove $p --kill-processes && ! pgrep -fx 'sleep 7036' && pgrep -fx 'sleep 7035'")
}
