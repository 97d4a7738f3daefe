package verify

import (
	"slices"
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state"
)

// isWiped reports whether n says that it has lost its whole state directory.
func (c *check) isWiped(n *state.Node) bool {
	return c.facts[n.UUID].StartFiles.HasFault(readiness.KindWiped)
}

// hasLostFolder reports whether n has lost a directory that only a restart gives back.
func (c *check) hasLostFolder(n *state.Node) bool {
	return c.facts[n.UUID].StartFiles.HasFault(readiness.KindFolder, readiness.KindWiped)
}

// hasLostState reports whether n is a candidate that has its copy of the cluster state only in memory.
func (c *check) hasLostState(n *state.Node) bool {
	return n.Flags.MasterCandidate && (c.hasLostFolder(n) || c.facts[n.UUID].StartFiles.HasFault(readiness.KindState))
}

// describeLoss describes node n, which has a fault of the given kind.
func (c *check) describeLoss(n *state.Node, kind readiness.FileKind) readiness.StateLoss {
	return readiness.StateLoss{
		Kind:           kind,
		Name:           n.Name,
		On:             string(n.Name),
		BackupOn:       c.nameNode(c.s.Master),
		IsCandidate:    n.Flags.MasterCandidate,
		IsMaster:       n.UUID == c.s.Master,
		HasRecoveryKey: c.held.Recovery.Threshold > 0,
	}
}

// describeWorstLoss describes node n by the largest directory that it has lost.
func (c *check) describeWorstLoss(n *state.Node) readiness.StateLoss {
	switch {
	case c.isWiped(n):
		return c.describeLoss(n, readiness.KindWiped)
	case c.hasLostFolder(n):
		return c.describeLoss(n, readiness.KindFolder)
	}
	return c.describeLoss(n, readiness.KindState)
}

// listLostFolderSteps returns the steps that follow the backup for a candidate n that has lost a
// directory, while the candidate intact still has the state on its disk.
func (c *check) listLostFolderSteps(n, intact *state.Node) []finding.Remedy {
	steps := c.describeWorstLoss(n).ListRestartSteps(string(intact.Name), "")
	switch {
	case c.isWiped(n):
		return steps
	case c.s.Lock.On:
		return append(steps, runInCluster("gnt-cluster verify").WithCondition("then, for the steps that give it new keys"))
	}
	return append(steps, repairRemedy.WithCondition("then, when systemd has created the directory"))
}

// listLastCopySteps returns all steps for a candidate n that needs new keys or a new copy of the state,
// while no other candidate is known to be intact. A promotion helps only if the master has a snapshot
// to send.
func (c *check) listLastCopySteps(n *state.Node) []finding.Remedy {
	const restore = "if that is impossible, restore the backup (docs/runbooks.rst, if a backup is the best copy)"
	loss := c.describeWorstLoss(n)

	advice := "repair one, or promote another node, and verify again"
	if c.facts[c.s.Master].StartFiles.LacksSnapshot() {
		if len(c.s.Candidates()) == 1 {
			return loss.ListRestoreSteps()
		}
		advice = "bring one back that has the state, and verify again (the master has no snapshot for a new one)"
	}

	steps := []finding.Remedy{
		readiness.AdviseBackup(loss.BackupOn),
		giveAdvice("no other master candidate is known to be intact: %s; %s", advice, restore),
	}
	if c.hasLostFolder(n) {
		steps = append(steps, loss.AdviseRestart("then, only for that restore, after noded leave"))
	}
	return steps
}

// revisePoolRemedy corrects the advice to fill the candidate pool, which was given before the nodes
// reported their files. A master without a snapshot must promote nobody, because the new candidate would
// get root access and no state. A regular node that has lost masterd's directory needs a restart first.
func (c *check) revisePoolRemedy() {
	i := slices.IndexFunc(c.findings, func(f *Finding) bool { return f.Repair == RepairPool })
	if i < 0 {
		return
	}
	pool := c.findings[i]

	if master := c.s.Node(c.s.Master); master != nil && c.facts[master.UUID].StartFiles.LacksSnapshot() {
		c.setRekeyRemedy(pool, master)
		return
	}

	var restarts []finding.Remedy
	for _, n := range c.listAnswering() {
		if loss := c.describeWorstLoss(n); loss.Kind == readiness.KindFolder && !loss.IsCandidate && len(restarts) < finding.MaxNamed {
			restarts = append(restarts, loss.AdviseRestart(""))
		}
	}
	if len(restarts) > 0 {
		steps := slices.Clone(pool.Stored.Remedies)
		steps[0].Condition = strings.TrimSuffix("then, "+steps[0].Condition, ", ")
		pool.setRemedies(RepairPool, append(restarts, steps...)...)
	}
}

// protectLastCopy replaces the remedies of f if they would restart a daemon of a candidate that has its
// copy of the state only in memory. The steps for that loss begin with a backup.
func (c *check) protectLastCopy(f *Finding) {
	n := c.s.Node(f.Node)
	if n == nil || !c.hasLostState(n) {
		return
	}

	restartsDaemon := func(r finding.Remedy) bool { return r.Node == string(n.Name) && readiness.RestartsDaemon(r) }
	if slices.ContainsFunc(f.Stored.Remedies, restartsDaemon) {
		c.setRekeyRemedy(f, n)
	}
}
