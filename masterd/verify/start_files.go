package verify

import (
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// reportStartFiles reports missing or damaged files that would make n's daemons fail at their next
// start.
func (c *check) reportStartFiles(n *state.Node) {
	report := c.facts[n.UUID].StartFiles
	if report == nil {
		return
	}
	if report.Unchecked != "" && !c.rejectedByPeers[n.UUID] { // skip if a fault of this masterd is already reported
		c.addFinding("WARNING", wire.CodeNodeFileCheck, "node", string(n.Name), report.Unchecked).
			groupUnder("the files of masterd are not checked").setRemedies(RepairNone, adviseJournal(n.Name, "rolekey-masterd"))
	}

	for _, fault := range report.ListCauses() {
		if fault.Kind == readiness.KindUnopened && !c.answers[n.UUID].MasterKeys { // checkKeys has reported the missing keys
			continue
		}

		loss := c.describeLoss(n, fault.Kind)
		cause := loss.DescribeCause()
		f := c.reportNode(n, wire.CodeNodeFileCheck, "%s: %s", cause, fault.Text).setCause(cause, fault.Text)
		f.setCheck(chooseStartCheck(n, fault.Kind))
		remedies := c.listStartRemedies(fault.Kind)

		switch fault.Kind {
		case readiness.KindNodeFile, readiness.KindCandidateKey, readiness.KindKeyring:
			f.setRemedies(RepairNode, remedies...)
		case readiness.KindForeign:
			f.setRemedies(RepairNode, remedies...)
			f.addManualStep(runInCluster("gnt-cluster renew-crypto --new-node-certificates"), "the other node's key may have been copied")
		case readiness.KindFolder, readiness.KindWiped:
			if loss.IsCandidate {
				c.setRekeyRemedy(f, n)
			} else {
				f.setRemedies(RepairNone, loss.ListRestartSteps("", "")...)
			}
		case readiness.KindState, readiness.KindUnopened:
			c.setRekeyRemedy(f, n)
		default:
			f.setRemedies(RepairNone, remedies...)
		}
	}
}

// chooseStartCheck returns the check that finds a fault of the given kind on n.
func chooseStartCheck(n *state.Node, kind readiness.FileKind) state.VerifyCheck {
	switch {
	case kind == readiness.KindNodeFile, kind == readiness.KindForeign, kind == readiness.KindConfig:
		return state.CheckFiles
	case kind == readiness.KindWiped, kind == readiness.KindFolder, !n.Flags.MasterCandidate:
		return state.CheckMasterd
	}
	return state.CheckCandidate
}

func (c *check) listStartRemedies(kind readiness.FileKind) []finding.Remedy {
	return readiness.ListFileRemedies(kind, c.nameNode(c.s.Master))
}

// hasFaultyMasterdFiles reports whether a node's masterd has reported a fault of its keys or state.
func (c *check) hasFaultyMasterdFiles(n *state.Node) bool {
	return c.facts[n.UUID].StartFiles.HasFault(readiness.KindCandidateKey, readiness.KindKeyring, readiness.KindState,
		readiness.KindFolder, readiness.KindWiped, readiness.KindForbidden, readiness.KindUnopened)
}

// findIntactCandidate returns a candidate other than n whose files are intact, so that it would still
// have the cluster's state after a restart. It prefers a voter, which can become the master, and
// returns nil if there is no such candidate.
func (c *check) findIntactCandidate(n *state.Node) (intact *state.Node) {
	for _, other := range c.s.Candidates() {
		report := c.facts[other.UUID].StartFiles
		entry := c.held.Candidate(other.UUID)
		if other.UUID == n.UUID || entry == nil || report == nil || !report.Intact || len(report.Faults) > 0 {
			continue
		}
		if entry.Voter {
			return other
		}
		intact = other
	}
	return intact
}

// setRekeyRemedy sets the remedy for a candidate n that needs new keys. Rekeying discards n's copy of
// the state, so it is advised only if another candidate is intact.
//
// Rekeying is normally offered as an automatic repair. It is left to the administrator if autolock is
// on, or if masterd's directory has to be created again first. The same applies if n is the master,
// because n would lose that role.
func (c *check) setRekeyRemedy(f *Finding, n *state.Node) {
	intact := c.findIntactCandidate(n)
	switch {
	case intact == nil:
		f.setRemedies(RepairNone, c.listLastCopySteps(n)...)
		return
	case c.hasLostFolder(n):
		f.setRemedies(RepairNone, c.listLostFolderSteps(n, intact)...)
	case n.UUID == c.s.Master:
		f.setRemedies(RepairNone, runInCluster("gnt-cluster master-failover --to %s", intact.Name), repairRemedy.WithCondition("then, with the new master"))
	case c.s.Lock.On:
		c.setLostKeysRemedy(f, n)
	default:
		f.setRemedies(RepairRekey, repairRemedy)
	}

	if c.hasLostState(n) || c.facts[n.UUID].StartFiles.HasFault(readiness.KindKeyring) {
		steps := f.Stored.Remedies
		steps[0].Condition = "then, if you know the cause"
		f.setRemedies(f.Repair, slices.Concat(c.listStartRemedies(readiness.KindState), steps)...)
	}
}
