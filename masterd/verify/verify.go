// Package verify checks that the cluster matches the replicated state: every node
// enforces the newest map, certificates and keys are only where they belong, and
// candidates can log in to the nodes.
//
// It asks all nodes in parallel and changes nothing. The report has Ganeti's sections,
// line formats and error codes. Run may be called concurrently.
package verify

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/readiness"
	"rolekey/internal/remaining"
	"rolekey/internal/task"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Nodes calls the nodes for the master.
type Nodes interface {
	State(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	Facts(ctx context.Context, node cluster.NodeID, r rpc.FactsRequest) (rpc.NodeFacts, error)
	SSHProbe(ctx context.Context, node cluster.NodeID, r rpc.SSHProbeRequest) (rpc.SSHProbeReply, error)
	Prober
}

// ClockReader is a Nodes that can also read a node's clock, which works even if its map
// is stale. It returns zero for nodes of an earlier release.
type ClockReader interface {
	Clock(ctx context.Context, node cluster.NodeID) (time.Time, error)
}

// Asker adds the administrator's scripts and the view of the voters to Nodes.
type Asker interface {
	Nodes
	// Hooks runs the scripts. It does not wait long for nodes that are away.
	Hooks(ctx context.Context, away func(cluster.NodeID) bool) hooks.Report
	Voting(ctx context.Context) roles.View
}

// Times of the checks.
const (
	askTimeout  = 5 * time.Second
	perNode     = 5 * time.Millisecond // the master speaks with all nodes at once
	certWarning = health.CertWarning
	certError   = health.CertError
)

// options are the fields of the opcode.
type options struct {
	ErrorCodes   bool     `json:"error_codes"`
	IgnoreErrors []string `json:"ignore_errors"`
	Verbose      bool     `json:"verbose"`
	Remedies     bool     `json:"remedies"` // add a remedy after each finding
	AllPairs     bool     `json:"all_pairs"`
	// FailingLogins allows logins from a node's address that must fail.
	FailingLogins bool `json:"failing_logins"`
}

// check is one run of verify.
type check struct {
	ask   fullAsker
	s     *state.State
	held  *candmap.Verified // the map with which this run compares
	view  View
	opts  options
	out   func(line string)
	clock func() time.Time
	now   time.Time // when the nodes were asked

	clockFindings finding.List
	masterLead    time.Duration // see measureMasterLead

	id    string // the request id of this run in the nodes' audit logs
	count counted
	reported
	faults

	answers   map[cluster.NodeID]rpc.NodeState
	facts     map[cluster.NodeID]rpc.NodeFacts
	versions  map[cluster.NodeID]rpc.VersionReply
	readings  map[cluster.NodeID]clocks.Reading
	remaining remaining.List
	idle      hooks.Idle // nodes without scripts for verify

	nodes   []*state.Node // what listOnline returns
	nodesOf *state.State  // for this state
}

// reported holds the findings so far.
type reported struct {
	findings  []*Finding
	pending   *Finding       // the last one, until its lines are written
	counts    map[string]int // findings, by severity and object
	causes    []cause
	notices   finding.List
	repeats   map[string]int // lines, by cause
	unwritten finding.List   // findings beyond maxRepeats
}

// faults are nodes that were reported, or about which no more is to be reported.
type faults struct {
	silent          map[cluster.NodeID]*Finding // its noded does not answer
	noLogin         map[cluster.NodeID]bool     // no candidate could log in
	silentSSHD      nodeSet                     // its sshd did not even answer a candidate
	rejectedByPeers map[cluster.NodeID]bool     // others refuse calls of its masterd
	keyless         map[cluster.NodeID]bool     // it has no SSH key to log in with
	acceptsAnyKey   map[cluster.NodeID]bool     // its sshd takes any key
	outdated        map[cluster.NodeID]bool     // its release is too old for the cluster's state
}

// View returns the replicated state and the newest published map.
type View func() (*state.State, *candmap.Verified)

// A change that is on its way is no fault: nodes that hold another map than
// the newest are asked again.
const (
	settleTries = 5
	settlePause = 200 * time.Millisecond
)

// Run verifies the cluster, passes the report to tell line by line, and returns the
// findings. If ask lacks one of the other interfaces of this package, a warning names what
// was not checked.
func Run(ctx context.Context, ask Asker, view View, op json.RawMessage, now func() time.Time, tell func(line string)) (Report, error) {
	full, missing := completeAsker(ask, view, now)
	c := &check{ask: full, view: view, clock: now, out: tell, id: rpc.NewRequestID(), reported: reported{counts: map[string]int{}}}
	for _, m := range []*map[cluster.NodeID]bool{&c.noLogin, &c.rejectedByPeers, &c.keyless, &c.acceptsAnyKey, &c.outdated} {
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

	c.checkConsistency(ctx)
	c.runEach(
		func() { c.checkVoters(ctx) },
		c.checkNodeStatus,
		func() {
			c.finishAttempts(trying, a)
			c.reportInbound(a.inbound)
			c.reportLogins(a)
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

	c.reportMissing(missing)
	c.writeRepeats()
	c.reportOmitted()
	c.writeSummary()
	return Report{Findings: c.findings, Remaining: c.remaining, Notices: c.notices, codes: c.opts.ErrorCodes}, ctx.Err()
}

// checkConsistency compares the nodes with the replicated state.
func (c *check) checkConsistency(ctx context.Context) {
	c.writeSection("Verifying configuration file consistency")
	c.runEach(
		c.checkMaps,
		func() { c.facts = c.awaitFacts(ctx) }, // the remedies of the next checks depend on them
		c.checkCertificates,
		c.checkKeys,
		func() { c.checkLocks(ctx) },
		c.checkFacts,
		c.checkHostKeys,
	)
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
	c.writeSection("Verifying cluster config")
	c.awaitPublished(ctx)

	if c.s.Role(c.s.Master) != cluster.RoleMaster || c.s.Node(c.s.Master) == nil || !c.s.Node(c.s.Master).Flags.MasterCandidate {
		c.reportError(CodeClusterConfig, "cluster", "", "Master node is not a master candidate").
			setRemedies(RepairNone, runInCluster("gnt-cluster master-failover --to CANDIDATE"))
	}

	if p := roles.Pool(c.s); p.Now < p.Should {
		c.reportError(CodeClusterConfig, "cluster", "", "Not enough master candidates: actual %d, target %d", p.Now, p.Should).
			setRemedies(RepairPool,
				repairRemedy,
				runInCluster("gnt-node modify --master-candidate=yes NODE").WithCondition("or, to choose the node"))
	} else if m, ok := roles.StayOutNotice(c.s); ok {
		c.reportNotice(m.Text)
	}

	if head := c.s.Head(); head.Hash != c.held.Hash {
		c.reportError(CodeClusterConfig, "cluster", "", "The newest committed candidate map is %s, the newest published one is %s", head.Version, c.held.At()).
			setRemedies(RepairPush, pushRemedy)
	}

	for _, n := range c.s.SortedNodes() {
		if !n.Flags.Valid() {
			c.reportError(CodeClusterConfig, "node", string(n.Name),
				"Node %s state is invalid: master_candidate=%t, drain=%t, offline=%t",
				n.Name, n.Flags.MasterCandidate, n.Flags.Drained, n.Flags.Offline).
				setRemedies(RepairNone,
					runInCluster("gnt-node modify --drained=no --offline=no %s", n.Name).WithCondition("if the node is to be in service"))
		}
	}
}

// awaitPublished waits a moment until the newest committed map is published.
func (c *check) awaitPublished(ctx context.Context) {
	for try := 0; c.s.Head().Hash != c.held.Hash && try < settleTries; try++ {
		if task.Pause(ctx, settlePause) != nil {
			return
		}
		c.refreshState()
	}
}

// refreshState loads the newest state and map.
func (c *check) refreshState() { c.s, c.held = c.view() }

// writeNotes reports how many nodes were skipped.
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

// reportReadiness records the notices that the status has, too. Readers of the log may not see people.
func (c *check) reportReadiness() {
	nodes := make(map[cluster.NodeID]readiness.Node, len(c.answers))
	for id, a := range c.answers {
		nodes[id] = a.Readiness
	}
	s, _ := c.view() // checkVoters may have waited for new voters
	report := health.AssessReadiness(s, nodes, c.now)
	c.notices = append(c.notices, report.Notices...)
	for _, f := range report.HidePeople().Notices {
		c.writeRemark(f.Summarize() + "; " + textform.FormatRemedies(f.Remedies))
	}
}
