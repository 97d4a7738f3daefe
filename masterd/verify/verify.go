// Package verify checks that the cluster matches the replicated state: every node enforces the newest
// map, certificates and keys are only where they belong, and candidates can log in to the nodes.
//
// It queries all nodes in parallel and changes nothing. The report uses Ganeti's sections, line formats
// and error codes. Run may be called concurrently.
//
// A node's facts are its report about its files and environment. An attempt, or probe, is a test login
// or test call. Some attempts must succeed, and others must be refused. When a cluster is recovered
// from old data, a node may hold a map that is missing from that data. The recovery replaces that map,
// which is then called overruled.
package verify

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
	"rolekey/masterd/access"
	"rolekey/masterd/health"
	"rolekey/masterd/hooks"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Nodes is the set of RPC calls that verify makes from the master to the nodes.
type Nodes interface {
	State(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	Facts(ctx context.Context, node cluster.NodeID, r rpc.FactsRequest) (rpc.NodeFacts, error)
	SSHProbe(ctx context.Context, node cluster.NodeID, r rpc.SSHProbeRequest) (rpc.SSHProbeReply, error)
	Prober
}

// ClockReader reads a node's clock, which works even if the node's map is stale.
type ClockReader interface {
	Clock(ctx context.Context, node cluster.NodeID) (time.Time, error)
}

// Asker is what Run needs from the master. In addition to calling nodes, it runs the administrator's
// hook scripts and reports the state of the voters.
type Asker interface {
	Nodes
	ClockReader
	KeyFinder
	Locker
	GrantAsker
	OverruledAsker
	access.Lister
	rotation.Lister

	// VersionAt asks a daemon for its software version. This works even without a candidate map.
	VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)
	// IsEvicted reports whether root on the master has evicted a candidate.
	IsEvicted(node cluster.NodeID) bool
	// RefusesLog reports whether a candidate claims a raft log that contradicts the master's.
	RefusesLog(node cluster.NodeID) bool
	// IsUnlocking reports whether a candidate was unlocked a moment ago.
	IsUnlocking(node cluster.NodeID) bool
	// HooksExcept runs the hook scripts on all nodes but the idle ones. It waits only briefly for
	// nodes that are away.
	HooksExcept(ctx context.Context, idle *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report
	Voting(ctx context.Context) roles.View
}

// Timeouts and certificate expiry thresholds of the checks.
const (
	askTimeout  = 5 * time.Second
	perNode     = 5 * time.Millisecond // time allowed per node when all nodes are queried at once
	certWarning = health.CertWarning
	certError   = health.CertError
)

// check holds the state of one run of verify.
type check struct {
	ask   Asker
	s     *state.State
	held  *candmap.Verified // the newest published map, against which nodes are checked
	view  View
	opts  wire.Verify
	out   func(line string)
	clock func() time.Time
	now   time.Time // when the nodes' states were queried

	clockFindings finding.List
	masterLead    time.Duration // how far the master's clock is ahead of the median clock

	id    string // the request id of this run in the nodes' audit logs
	count attemptCounts
	reported
	faults

	answers   map[cluster.NodeID]rpc.NodeState
	facts     map[cluster.NodeID]rpc.NodeFacts
	versions  map[cluster.NodeID]rpc.VersionReply
	readings  map[cluster.NodeID]clocks.Reading
	remaining remaining.List
	voting    roles.View // the voters, as checkVoters found them
	idle      hooks.Idle // nodes known to have no hook scripts for verify

	locks        map[cluster.NodeID]lockAnswer // the answers of the candidates that checkLocks has asked
	withoutHooks map[cluster.Name]bool         // nodes that could not be asked to run their hook scripts
	hasPanicked  bool                          // a check was not completed, so no earlier finding may end

	nodes   []*state.Node // cached result of listOnline
	nodesOf *state.State  // the state for which the result of listOnline was cached
}

// reported holds the findings and notices that a run has produced so far.
type reported struct {
	findings  []*Finding
	current   state.VerifyCheck // the check to which new findings belong; see beginCheck
	pending   *Finding          // the most recent finding, if it has not been written yet
	counts    map[string]int    // number of findings per severity and object
	causes    []cause
	notices   finding.List
	repeats   map[string]int // number of lines per cause
	unwritten finding.List   // findings not written because their cause exceeded maxRepeats
}

// faults records which nodes have known problems, so that later checks do not report the same problem
// or its consequences again.
type faults struct {
	silent          map[cluster.NodeID]*Finding // nodes whose noded does not answer
	noLogin         map[cluster.NodeID]bool     // nodes to which no candidate could log in
	stoppedSSHD     map[cluster.NodeID]bool     // nodes whose sshd is reported as not listening
	silentSSHD      nodeSet                     // nodes whose sshd timed out on a candidate's login
	rejectedByPeers map[cluster.NodeID]bool     // nodes whose masterd cannot get its calls accepted by other nodes
	keyless         map[cluster.NodeID]bool     // candidates that have no SSH key to log in with
	acceptsAnyKey   map[cluster.NodeID]bool     // nodes whose sshd accepted an unauthorized key
	outdated        map[cluster.NodeID]bool     // nodes whose release is too old for the cluster's state
}

// View returns the replicated state and the newest published map.
type View func() (*state.State, *candmap.Verified)

// How many times, and at what interval, verify polls again while the newest map has not reached every
// node. A change that is still propagating should not be reported as a fault.
const (
	recheckTries = 5
	recheckPause = 200 * time.Millisecond
)

// Run verifies the cluster and returns the findings. It also passes each line of the report to
// tell. op holds the job's options as JSON.
func Run(ctx context.Context, ask Asker, view View, op json.RawMessage, now func() time.Time, tell func(line string)) (Report, error) {
	c := &check{ask: ask, view: view, clock: now, out: tell, id: rpc.NewRequestID(), reported: reported{counts: map[string]int{}}}
	for _, m := range []*map[cluster.NodeID]bool{&c.noLogin, &c.stoppedSSHD, &c.rejectedByPeers, &c.keyless, &c.acceptsAnyKey, &c.outdated} {
		*m = map[cluster.NodeID]bool{}
	}
	c.silent = map[cluster.NodeID]*Finding{}
	c.refreshState()

	if err := json.Unmarshal(op, &c.opts); err != nil {
		return Report{}, &roles.PrereqError{Class: roles.WrongInput, Msg: "The opcode is not readable"}
	}
	if err := checkCodes(c.opts.IgnoreErrors); err != nil {
		return Report{}, err
	}

	c.runEach(func() { c.checkConfig(ctx) }, c.checkClusterCA, func() { c.gatherWithRemaining(ctx) })

	trying, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a := c.startAttempts(trying)
	keys := c.findKeys(trying)
	services := c.askGrants(trying)

	var made []*login // all test logins; reportLogins removes some from a
	c.checkConsistency(ctx)
	c.runEach(
		func() { c.checkVoters(ctx) },
		c.checkNodeStatus,
		func() {
			c.finishAttempts(trying, a)
			made = a.logins
			c.reportInbound(a.inbound)
			c.reportVoterLinks(a.voterLinks)
			c.reportSSH(a)
			c.reportRejections(a)
		},
		func() { c.checkPeople(keys) },
		c.reportRemaining,
		func() { c.checkGrants(services) },
		func() { c.checkRecovery(ctx) },
		c.checkAddress,
		c.checkGaneti,
		c.writeNotes,
		c.reportReadiness,
		func() { c.checkHooks(ctx) },
	)

	c.writeRepeats()

	ran := c.collectEvidence(a, made, keys, services)
	c.attributeFindings(ran)
	kept := c.selectKept(ran)
	c.reportKept(kept)

	c.reportOmitted()
	c.writeSummary()
	return Report{
		Findings:  c.findings,
		Remaining: c.remaining,
		Notices:   c.notices,
		Coverage:  c.describeCoverage(made),
		Kept:      kept,
	}, ctx.Err()
}

// checkConsistency compares the nodes with the replicated state.
func (c *check) checkConsistency(ctx context.Context) {
	c.writeSection("Verifying configuration file consistency")
	c.runEach(
		c.checkMaps,
		func() { c.facts = c.awaitFacts(ctx) }, // the following checks need c.facts to choose remedies
		c.checkCertificates,
		c.checkKeys,
		func() { c.checkLocks(ctx) },
		c.checkFacts,
		c.checkHostKeys,
	)
}

// reportSSH reports the results of the test logins, and what is known about the nodes that had none.
func (c *check) reportSSH(a *attempts) {
	all := a.logins // reportLogins removes some logins from a
	c.reportLogins(a)
	c.reportStoppedSSHDs(all)
	c.reportNodesWithoutLogin(all)
}

// reportError records an error, or a warning if its code is to be ignored.
func (c *check) reportError(code, kind, name, format string, args ...any) *Finding {
	return c.addFinding("ERROR", code, kind, name, fmt.Sprintf(format, args...))
}

func (c *check) reportNode(n *state.Node, code, format string, args ...any) *Finding {
	return c.reportError(code, "node", string(n.Name), format, args...)
}

// checkConfig checks that the replicated state is consistent and matches the map.
func (c *check) checkConfig(ctx context.Context) {
	defer c.beginCheck(state.CheckCluster)()

	c.writeSection("Verifying cluster config")
	c.awaitPublished(ctx)

	if c.s.Role(c.s.Master) != cluster.RoleMaster || c.s.Node(c.s.Master) == nil || !c.s.Node(c.s.Master).Flags.MasterCandidate {
		c.reportError(wire.CodeClusterConfig, "cluster", "", "Master node is not a master candidate").
			setRemedies(RepairNone, runInCluster("gnt-cluster master-failover --to CANDIDATE"))
	}

	if p := roles.Pool(c.s); p.Now < p.Should {
		c.reportError(wire.CodeClusterConfig, "cluster", "", "Not enough master candidates: actual %d, target %d", p.Now, p.Should).
			setRemedies(RepairPool,
				repairRemedy.WithCondition("if you trust all nodes that are master capable (this makes one of them root on all nodes)"),
				runInCluster("gnt-node modify --master-candidate=yes NODE").WithCondition("or, to choose a node that you trust"))
	} else if m, ok := roles.StayOutNotice(c.s); ok {
		c.reportNotice(m.Text)
	}

	if head := c.s.Head(); head.Hash != c.held.Hash {
		c.reportError(wire.CodeClusterConfig, "cluster", "", "The newest committed candidate map is %s, the newest published one is %s", head.Version, c.held.At()).
			setRemedies(RepairPush, pushRemedy)
	}

	for _, n := range c.s.SortedNodes() {
		if !n.Flags.Valid() {
			c.reportError(wire.CodeClusterConfig, "node", string(n.Name),
				"Node %s state is invalid: master_candidate=%t, drain=%t, offline=%t",
				n.Name, n.Flags.MasterCandidate, n.Flags.Drained, n.Flags.Offline).
				setRemedies(RepairNone,
					runInCluster("gnt-node modify --drained=no --offline=no %s", n.Name).WithCondition("if you trust the node, and it is to be in service"))
		}
	}
}

// awaitPublished waits briefly for the newest committed map to be published.
func (c *check) awaitPublished(ctx context.Context) {
	for try := 0; c.s.Head().Hash != c.held.Hash && try < recheckTries; try++ {
		if task.Pause(ctx, recheckPause, nil) != nil {
			return
		}
		c.refreshState()
	}
}

// refreshState loads the newest state and map.
func (c *check) refreshState() { c.s, c.held = c.view() }

// writeNotes writes the "Other Notes" section of the report. The section covers the number of offline
// and drained nodes, valid join tokens, nodes that keep the feature level from rising, and settings
// that weaken security.
func (c *check) writeNotes() {
	c.writeSection("Other Notes")

	var offline, drained int
	for _, n := range c.s.SortedNodes() {
		if n.Flags.Offline {
			offline++
		}
		if n.Flags.Drained {
			drained++
		}
	}

	if offline > 0 {
		c.reportNotice(fmt.Sprintf("%d offline node(s) found.", offline))
	}
	if drained > 0 {
		c.reportNotice(fmt.Sprintf("%d drained node(s) found.", drained))
	}

	c.reportJoinTokens()
	c.reportHolds()
	if c.s.Params.SSHReach == cluster.ReachCandidates && c.s.Params.SSHSetup {
		c.reportNotice("the SSH key of every master candidate opens every node (ssh_reach=candidates).")
	}
	if c.s.Params.Policy == cluster.PolicyBestEffort {
		c.reportNotice("nodes that get no updates keep working (policy best_effort): there is no time limit for revoking a node that cannot be reached.")
	}
}

// reportReadiness adds the notices about the cluster's readiness for an emergency, which the cluster
// status also shows. People's names are left out of the log lines, because not every reader of the log
// is allowed to see them.
func (c *check) reportReadiness() {
	nodes := make(map[cluster.NodeID]readiness.Node, len(c.answers))
	for id, a := range c.answers {
		nodes[id] = a.Readiness
	}
	s, _ := c.view() // reload the state, since the voters may have changed while checkVoters waited
	report := health.AssessReadiness(s, nodes, c.now)
	c.notices = append(c.notices, report.Notices...)
	for _, f := range report.HidePeople().Notices {
		c.writeRemark(f.Summarize() + "; " + textform.FormatRemedies(f.Remedies))
	}
}
