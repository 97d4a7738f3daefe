package ganeti

import (
	"regexp"
	"strings"
	"testing"
)

// demoteBesideAnotherCommand: the hook of a command about node3 copies the demotion of node4. The
// demotion still shows the warnings, and the other command shows none.
func (w *world) demoteBesideAnotherCommand(t *testing.T) {
	const hook = "/etc/ganeti/hooks/node-modify-post.d/10-site"
	const holdBack = "#!/bin/sh\n[ $GANETI_OP_TARGET = node4.example.com ] || exit 0\ntouch /run/hook-waits\ncat /run/hook-gate\n"

	w.promoteFourth(t)
	w.master.AwaitIdle(t)
	late := w.Node(2)
	held := w.takeAccess(t, w.Node(4), late)
	Must(t, w.Node(3), "cat >>.ssh/authorized_keys2", Must(t, w.Node(4), "ssh-keygen -y -f copy | cut -d ' ' -f 1,2"))
	Must(t, late, "systemctl stop rolekey-noded")
	w.stopTimer(t)

	w.master.Write(t, hook, holdBack, 0o755)
	submitted := Must(t, w.master, "mkfifo /run/hook-gate && gnt-node modify --submit -C no node4 2>&1")
	w.master.Await(t, "test -e /run/hook-waits")
	w.wantSilence(t, "gnt-node modify --node-parameters spindle_count=2 node3")
	w.wantCandidates(t, firstThree)

	Must(t, w.master, ": >/run/hook-gate")
	w.wantOutput(t, 0, "gnt-job watch "+regexp.MustCompile(`\d+`).FindString(submitted),
		"node4.example.com is not yet in force on node2.example.com", "authorized_keys2", "rolekey cluster secret set")
	held.useOn(t, late, w.Node(3))

	Must(t, w.master, "rm /run/hook-gate /run/hook-waits "+hook)
	Must(t, w.Node(3), "rm .ssh/authorized_keys2")
	Must(t, late, startRolekey)
	w.startTimer(t)
	held.awaitGoneOn(t, w.nodes)
	held.wantGone(t)
	held.dismissUseOn(t, late, w.Node(3))
	w.wantAgreement(t, firstThree, 0)
	w.wantSilence(t, "gnt-node modify -C no node4")
}

// demoteAfterRemoval follows "Remove a node" of the guide. A drain before the dismissal says nothing
// of the removed machine.
func (w *world) demoteAfterRemoval(t *testing.T) {
	w.wantSilence(t, "gnt-node remove node4.example.com")
	w.nodes = w.nodes[:3]
	w.wantStatuses(t, 1, 1, "rolekey node remove node4.example.com")
	w.wantOutput(t, 0, "rolekey node remove node4.example.com --on-master")
	left := Must(t, w.Node(4), "noded leave --yes 2>&1")

	out := w.wantOutput(t, 0, "gnt-node modify --drained=yes --auto-promote node3")
	if strings.Contains(out, "node4") || hasFailedHook(out) {
		t.Error("got a task about node4 or a change that is not in force, want neither")
	}
	w.wantTasks(t, "gnt-node modify --drained=no node3", "grants confirm node3.example.com")
	w.confirmGrants(t)

	w.wantOutput(t, 0, "rolekey cluster remaining dismiss "+regexp.MustCompile(`machine-[0-9a-f]+`).FindString(left)+" --on-master")
	w.wantAgreement(t, firstThree, 0)
}
