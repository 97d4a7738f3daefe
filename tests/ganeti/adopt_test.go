package ganeti

import (
	"strings"
	"testing"

	"rolekey/tests/harness/scenario"
)

const (
	pinFile  = "/etc/ssh/ssh_config.d/51-rolekey-ganeti.conf"
	hostKeys = "/etc/ssh/ssh_host_*"
	// ganetiFiles are those with which Ganeti's own keys work, but for authorized_keys.
	ganetiFiles = "/etc/ganeti /root/.ssh/id_* /var/lib/ganeti/{known_hosts,ganeti_pub_keys} " + hostKeys
	allFiles    = "/etc/{ganeti,rolekey,ssh,systemd/system} /root/.ssh /var/lib/ganeti/{known_hosts,ganeti_pub_keys,ssconf_*}"
)

func (w *world) adopt(t *testing.T) {
	wantLogin(t, w.Node(3), ganetiKey, w.Node(4))
	before := w.hashFiles(t, hostKeys)
	Must(t, w.master, w.Adopt())
	if w.hashFiles(t, hostKeys) != before {
		t.Error("a host key has changed")
	}
	w.wantAdopted(t)
}

// adoptWithAdmin: the first administrator can log in when the adoption returns.
func (w *world) adoptWithAdmin(t *testing.T) {
	Must(t, w.master, "ssh-keygen -q -t ed25519 -N '' -f carol")
	Must(t, w.master, w.Adopt()+" --admin carol --ssh-key carol.pub")
	for _, m := range w.nodes {
		wantLogin(t, w.master, "carol", m)
	}
	w.wantAdopted(t)
	w.wantAgreement(t, firstThree, 0)
}

// wantAdopted checks that Ganeti's keys open nothing, while the person's key does.
func (w *world) wantAdopted(t *testing.T) {
	t.Helper()
	w.wantCandidates(t, "node1 node2 node3")
	w.wantFlag(t, false)
	for _, m := range w.nodes {
		Must(t, m, "! grep ^ssh-rsa .ssh/authorized_keys")
	}
	scenario.WantRefusal(t, w.Node(3), onlyKey+ganetiKey+" node4")
	wantLogin(t, w.Node(4), AdminKey, w.master)
	w.wantClusterName(t)
	w.grantSecret(t)
	w.verifyRolekey(t)
	Must(t, w.findRolekeyMaster(t), "systemctl start rolekey-verify.service")
}

func (w *world) adoptDry(t *testing.T) {
	before := w.hashFiles(t, allFiles)
	wantTexts(t, Must(t, w.master, w.Adopt()+" --dry-run"), "root@node1", "admin@workstation", "30 days")
	if r := Run(t, w.Node(2), w.Adopt()); r.Code == 0 || !strings.Contains(r.Stderr, "node1.example.com") {
		t.Errorf("adoption on another node than Ganeti's master: %+v", r)
	}
	if r := Run(t, w.master, "rolekey ganeti adopt --force"); r.Code == 0 || !strings.Contains(r.Stderr, "--recovery-recipient") {
		t.Errorf("adoption without a recovery recipient: %+v", r)
	}
	if after := w.hashFiles(t, allFiles); after != before {
		t.Errorf("files have changed from\n%sto\n%s", before, after)
	}
	wantFailure(t, w.master, 5, "rolekey cluster getmaster")
	wantTexts(t, w.reachWrongMachine(t), "reached node3") // the control of refuseWrongMachine
}

// killPoints become true on the master one after the other, during an adoption.
var killPoints = []string{
	"rolekey node list node2.example.com",
	"test -e " + pinFile,
	"test -e /var/lib/ganeti/queue/drain || " + matchFlag(false),
	"! grep -q ^ssh-rsa .ssh/authorized_keys",
}

// adoptKilled: Ganeti works after each kill, and the next run goes on.
func (w *world) adoptKilled(t *testing.T) {
	for i, point := range killPoints {
		r := Run(t, w.master, w.Adopt()+" & until { "+point+"; } &>/dev/null || ! kill -0 $!; do sleep 0.02; done; kill -KILL $!; wait $!")
		// The later points are so near the end that the adoption may win.
		if r.Code != 137 && (r.Code != 0 || i == 0) {
			t.Fatalf("adoption until %s: %+v", point, r)
		}
		t.Logf("until %s: exit code %d", point, r.Code)
		w.master.Await(t, "test ! -e /var/lib/ganeti/queue/drain")
		w.verifyGaneti(t)
	}
	Must(t, w.master, w.Adopt())
	w.wantAdopted(t)
}

// adoptPeopleOnly: Ganeti keeps its keys and files, people come and go, and the timer copies roles.
func (w *world) adoptPeopleOnly(t *testing.T) {
	before, lines := w.hashFiles(t, ganetiFiles), Must(t, w.Node(4), "cat .ssh/authorized_keys")
	Must(t, w.master, w.Adopt()+" --people-only")
	w.wantCandidates(t, "node1 node2 node3")
	w.wantFlag(t, true)
	if after := w.hashFiles(t, ganetiFiles); after != before {
		t.Errorf("Ganeti's files have changed from\n%sto\n%s", before, after)
	}
	wantTexts(t, Must(t, w.Node(4), "cat .ssh/authorized_keys"), lines)

	key := Must(t, w.Node(4), "ssh-keygen -q -t ed25519 -N '' -f bob && cat bob.pub")
	Must(t, w.master, "rolekey cluster admin add bob --ssh-key -", key)
	wantLogin(t, w.Node(4), "bob", w.Node(2))
	Must(t, w.master, "rolekey cluster admin remove --yes-do-it bob")
	w.wantRefusals(t, w.Node(4), "bob")

	const isCandidate = "rolekey node list --no-headers -o name -F master_candidate | grep node4"
	w.modifyNode(t, "-C yes node4")
	w.master.Await(t, isCandidate)
	w.modifyNode(t, "-C no node4")
	w.master.Await(t, "! "+isCandidate)
}

// wantClusterName checks that a script on a candidate reaches Ganeti's master by the cluster's name and address.
func (w *world) wantClusterName(t *testing.T) {
	t.Helper()
	for _, from := range w.nodes[:2] {
		for _, host := range []string{Name, "192.0.2.250"} {
			if got := Must(t, from, "ssh -o BatchMode=yes "+host+" hostname -s 2>&1"); got != w.master.Name+"\n" {
				t.Errorf("%s reaches %q as %s", from.Name, got, host)
			}
		}
	}
}
