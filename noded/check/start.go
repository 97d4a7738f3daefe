package check

import (
	"errors"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/rpc"
)

// checkStart is the name of the check that tests whether the daemons could start from the files
// currently on disk.
const checkStart rpc.CheckName = "start"

// IsWiped reports whether a running node has lost its whole state directory. That includes a directory
// that somebody else has created again, because noded's sandbox then keeps it read-only.
func IsWiped(at paths.Layout) bool {
	if atomicfile.Missing(at.StateDir()) {
		return true
	}
	isEmpty := atomicfile.Missing(at.ServerKey()) && atomicfile.Missing(at.CurrentMap())
	return isEmpty && errors.Is(unix.Access(at.StateDir(), unix.W_OK), unix.EROFS)
}

// AddStartFiles adds the result of the "start" check to the reply. In that check, the running daemons
// examine the files needed for their next start. The given report lists the problems found. held is the
// map in force on the node with the given ID and name.
func AddStartFiles(reply *rpc.CheckReply, report *readiness.StartFiles, held *candmap.Map, node cluster.NodeID, name cluster.Name) {
	loss := readiness.StateLoss{
		Name:           name,
		IsCandidate:    slices.ContainsFunc(held.Candidates, func(c candmap.Candidate) bool { return c.UUID == node }),
		IsMaster:       held.Master == node,
		HasRecoveryKey: held.Recovery.Threshold > 0,
	}
	needsRestore := loss.IsCandidate && len(held.Candidates) == 1 && report.LacksSnapshot()

	var first rpc.CheckReply
	r := &result{name: checkStart, reply: &first}
	for _, f := range report.ListCauses() {
		loss.Kind = f.Kind
		r.addFinding(rpc.CheckError, loss.DescribeCause()+": "+f.Text, adviseOnStartFile(loss, needsRestore))
	}
	putFirst(reply, first)

	r.reply = reply
	if report.Unchecked != "" {
		r.addUnchecked("%s", report.Unchecked)
	}

	if r.noted {
		reply.OK = false
	} else {
		reply.Passed = append(reply.Passed, checkStart)
	}
}

// adviseOnStartFile returns the steps for a faulty file. needsRestore is true if this node is the only
// candidate, and has no snapshot to send to a new one. Only verify knows whether another candidate is
// intact.
func adviseOnStartFile(l readiness.StateLoss, needsRestore bool) remedies {
	needsRestart := l.Kind == readiness.KindFolder || l.Kind == readiness.KindWiped
	verify := finding.RunInCluster("gnt-cluster verify").WithCondition("then, to see whether another candidate can replace the state, on the master")
	steps := readiness.ListFileRemedies(l.Kind, "")

	switch {
	case needsRestart && !l.IsCandidate:
		return l.ListRestartSteps("", "")
	case needsRestore && (needsRestart || l.Kind == readiness.KindState):
		return l.ListRestoreSteps()
	case needsRestart:
		return slices.Concat(steps, remedies{verify}, l.ListRestartSteps("CANDIDATE", "then, only if verify advises it"))
	case l.Kind == readiness.KindState, l.Kind == readiness.KindUnopened:
		return append(steps, verify)
	}
	return steps
}

// AddLostFolder adds an error to reply if masterd has lost its directory on a machine that is not running
// as a node. report is masterd's.
func AddLostFolder(reply *rpc.CheckReply, report *readiness.StartFiles) {
	i := slices.IndexFunc(report.Faults, func(f readiness.FileFault) bool { return f.Kind == readiness.KindFolder })
	if i < 0 {
		return
	}

	cure := runHere(restartMasterd)
	if report.HasState {
		cure = append(remedies{readiness.AdviseBackup("")}, cure...).
			addCondition("then, if another candidate is the master, or you have tested that backup with restore --dry-run")
	}

	var first rpc.CheckReply
	r := &result{name: checkStart, reply: &first}
	r.addFinding(rpc.CheckError, "masterd has lost its directory: "+report.Faults[i].Text, cure)
	putFirst(reply, first)
	reply.OK = false
}

// putFirst puts the findings of first, which are about files that the daemons may hold only in memory,
// before those of reply. A remedy in reply that restarts a daemon must wait until they are mended.
func putFirst(reply *rpc.CheckReply, first rpc.CheckReply) {
	if len(first.Findings) == 0 {
		return
	}

	for _, f := range reply.Report {
		if !postponeRestarts(f.Remedies) {
			continue
		}
		for i, row := range reply.Findings {
			if row.Text == f.Text {
				reply.Findings[i].Remedy = remedies(f.Remedies).formatLine()
			}
		}
	}

	reply.Findings = append(first.Findings, reply.Findings...)
	reply.Report = append(first.Report, reply.Report...)
}

// postponeRestarts adds a condition to each step in cure that restarts a daemon, and reports whether
// there was such a step.
func postponeRestarts(cure remedies) (found bool) {
	const wait = "only after the steps of the check start"
	for i, step := range cure {
		if !readiness.RestartsDaemon(step) {
			continue
		}
		found = true
		cure[i].Condition = strings.TrimPrefix(step.Condition+", "+wait, ", ")
	}
	return found
}

// AddFailedStart adds an error to reply which says that noded could not start as a member of its
// cluster, with the given reason and remedies.
func AddFailedStart(reply *rpc.CheckReply, reason error, cure ...finding.Remedy) {
	r := &result{name: checkStart, reply: reply}
	r.addFinding(rpc.CheckError, "this node does not take part in its cluster: "+reason.Error(), cure)
	reply.OK = false
}
