package packages

import (
	"encoding/json"
	"testing"

	"rolekey/internal/remaining"
	"rolekey/tests/machines"
)

// TestWorkSurvivesHarmlessChanges: neither the replacement of one's own key nor a node's maintenance leaves
// an error, and the entries can be dismissed while the processes go on. Only logind shows such processes.
func TestWorkSurvivesHarmlessChanges(t *testing.T) {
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
	s.dismissLeftover("node2.example.com")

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
	s.want(0, "gnt-cluster verify", "has left processes running", "if the processes may stay")
	s.want(0, remaining.FormatDismissal(out.Remaining[0].ID)+" && gnt-cluster remaining", "No remaining access")
}
