package ganeti

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/waittest"
)

const release = "rolekey ganeti release"

func (w *world) release(t *testing.T) {
	before := w.hashFiles(t, allFiles)
	Must(t, w.master, release+" --dry-run")
	if after := w.hashFiles(t, allFiles); after != before {
		t.Errorf("the dry run has changed files from\n%sto\n%s", before, after)
	}
	Must(t, w.master, release)
	w.wantReleased(t)
}

// releaseAfterRemoval: the master cannot see that node3 has left, so verify warns that the keys which
// release revokes may work there. Root dismisses that, as the warning says.
func (w *world) releaseAfterRemoval(t *testing.T) {
	w.release(t)
	master := w.findRolekeyMaster(t)
	var list struct{ Remaining []remaining.Entry }
	if err := json.Unmarshal([]byte(Must(t, master, "rolekey cluster remaining --json")), &list); err != nil {
		t.Fatal(err)
	}
	for _, e := range list.Remaining {
		if e.Reason != remaining.RemovedMachine || string(e.Node) != FullName(w.Node(3)) {
			t.Fatalf("access remains: %+v", e)
		}
		Must(t, master, "rolekey cluster remaining dismiss "+e.ID)
	}
}

// manageOwnKeys: after a release, Ganeti gives, takes and renews its keys itself, and adds a node.
func (w *world) manageOwnKeys(t *testing.T) {
	w.modifyNode(t, "-C yes node4")
	wantLogin(t, w.Node(4), ganetiKey, w.Node(5))
	w.modifyNode(t, "-C no node5")
	w.wantRefusals(t, w.Node(5), ganetiKey)

	Must(t, w.master, WithAdminKey("gnt-node add --no-ssh-key-check node3.example.com"))
	w.nodes = append(w.nodes, w.Node(3))
	w.verifyGaneti(t)

	Must(t, w.Node(2), "install -m 600 "+ganetiKey+" copy")
	Must(t, w.master, "gnt-cluster renew-crypto -f --new-ssh-keys --no-ssh-key-check")
	// Ganeti leaves the old key on the other candidates, except on its master.
	for _, to := range []string{"node1", "node3", "node5"} {
		scenario.WantRefusal(t, w.Node(2), onlyKey+"copy "+to)
	}
	w.wantReleased(t)
}

// releaseAndLeave: the command names who and what loses access, and does nothing unless root agrees.
func (w *world) releaseAndLeave(t *testing.T) {
	wantFailure(t, w.master, 13, "echo n | "+release+" --leave", "carol", "token")
	w.wantFlag(t, false)
	Must(t, w.master, release+" --leave", "y\n")
	w.wantReleased(t)
	for _, m := range w.nodes {
		wantFailure(t, m, 5, "rolekey cluster getmaster")
		Must(t, m, "test ! -e "+grantDir)
		wantLogin(t, w.master, AdminKey, m)
	}
	w.wantRefusals(t, w.master, "carol")
}

// wantReleased checks that Ganeti's keys follow today's roles, and that nothing of the adoption is left
// but the keys of these people.
func (w *world) wantReleased(t *testing.T, people ...string) {
	t.Helper()
	exceptPeople := ""
	for _, name := range people {
		exceptPeople += " | grep -v -e '^#' -e 'rolekey:person:" + name + "$'"
	}

	w.wantFlag(t, true)
	candidates := strings.Fields(Must(t, w.master, "cat /var/lib/ganeti/ssconf_master_candidates"))
	for _, m := range w.nodes {
		if slices.Contains(candidates, FullName(m)) {
			wantLogin(t, m, ganetiKey, w.master)
		} else {
			w.wantRefusals(t, m, ganetiKey)
		}
		Must(t, m, "! find /etc/ganeti /etc/ssh/ssh_config.d -name '*rolekey*' | grep -e hooks -e ganeti.conf && ! systemctl is-active rolekey-ganeti.timer")
		Must(t, m, "! grep -i rolekey .ssh/authorized_keys"+exceptPeople)
	}
}

// releaseWithoutMajority needs keys in the agent: the restart of noded ends the master's key, which
// nobody replaces. So only the person's key opens the nodes.
func (w *world) releaseWithoutMajority(t *testing.T) {
	startVoters := w.stopVoters(t)
	for _, m := range w.nodes {
		Must(t, m, "systemctl restart rolekey-noded")
	}
	wantTexts(t, Run(t, w.master, "gnt-cluster command -n node2 true").Stdout, "return code = 255")
	wantFailure(t, w.master, 1, release, "--identity")
	w.wantFlag(t, false)

	wantFailure(t, w.master, 3, release+" --identity "+AdminKey, "majority")
	w.wantFlag(t, true)
	w.verifyGaneti(t)

	startVoters()
	w.awaitRolekeyMaster(t)
	Must(t, w.master, release)
	w.wantReleased(t)
}

// awaitRolekeyMaster waits until a master works that Ganeti's master knows of.
func (w *world) awaitRolekeyMaster(t *testing.T) {
	t.Helper()
	waittest.Wait{Limit: limit}.UntilTrue(t, "Rolekey's master", func() bool {
		isConfirmed := Run(t, w.master, "rolekey cluster getmaster").Code == 0
		return isConfirmed && Run(t, w.findRolekeyMaster(t), "rolekey cluster master-ping").Code == 0
	})
}
