package ganeti

import (
	"slices"
	"strings"
	"testing"

	"rolekey/internal/waittest"
)

const release = "rolekey ganeti release"

func (w *world) release(t *testing.T) {
	before := w.hashFiles(t, allFiles)
	w.runToEnd(t, release+" --dry-run")
	if after := w.hashFiles(t, allFiles); after != before {
		t.Errorf("the dry run has changed files from\n%sto\n%s", before, after)
	}
	w.runToEnd(t, release)
	w.wantReleased(t)
}

// wantReleased checks that Ganeti's keys follow today's roles, and that nothing of the adoption is left.
func (w *world) wantReleased(t *testing.T) {
	t.Helper()
	w.wantFlag(t, true)
	candidates := strings.Fields(Must(t, w.master, "cat /var/lib/ganeti/ssconf_master_candidates"))
	for _, m := range w.nodes {
		if slices.Contains(candidates, FullName(m)) {
			wantLogin(t, m, ganetiKey, w.master)
		} else {
			w.wantRefusals(t, m, ganetiKey)
		}
		Must(t, m, "! find /etc/ganeti /etc/ssh/ssh_config.d -name '*rolekey*' | grep -e hooks -e ganeti.conf && ! systemctl is-active rolekey-ganeti.timer")
		Must(t, m, "! grep -i rolekey .ssh/authorized_keys")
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
		return Run(t, w.findRolekeyMaster(t), "rolekey cluster master-ping").Code == 0
	})
}
