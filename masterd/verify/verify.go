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
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/hooks"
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
	maxSkew     = 2 * time.Second
	certWarning = 30 * 24 * time.Hour
	certError   = 7 * 24 * time.Hour
)

// options are the fields of the opcode.
type options struct {
	ErrorCodes   bool     `json:"error_codes"`
	IgnoreErrors []string `json:"ignore_errors"`
	Verbose      bool     `json:"verbose"`
	Remedies     bool     `json:"remedies"` // add a remedy after each finding
	AllPairs     bool     `json:"all_pairs"`
}

// check is one run of verify.
type check struct {
	ask   Asker
	s     *state.State
	held  *candmap.Verified // the map with which this run compares
	view  View
	opts  options
	out   func(line string)
	clock func() time.Time
	now   time.Time // when the nodes were asked

	id    string // the request id of this run in the nodes' audit logs
	count counted
	reported
	faults

	answers  map[cluster.NodeID]rpc.NodeState
	versions map[cluster.NodeID]rpc.VersionReply
	asked    map[cluster.NodeID]span
	idle     hooks.Idle // nodes without scripts for verify

	nodes   []*state.Node // what online returns
	nodesOf *state.State  // for this state
}

// reported holds the findings so far.
type reported struct {
	findings []*Finding
	untold   *Finding       // the last one, until its remedy is written
	told     map[string]int // findings, by severity and object
	causes   []cause
}

// faults are nodes that were reported, or about which no more is to be reported.
type faults struct {
	closed    map[cluster.NodeID]bool // no candidate could log in
	mute      muted                   // its sshd did not even answer a candidate
	estranged map[cluster.NodeID]bool // others refuse calls of its masterd
	keyless   map[cluster.NodeID]bool // it has no SSH key to log in with
	gullible  map[cluster.NodeID]bool // its sshd takes any key
	outdated  map[cluster.NodeID]bool // its release is too old for the cluster's state
}

// span holds the times of a question and its answer.
type span struct{ sent, got time.Time }

// View returns the replicated state and the newest published map.
type View func() (*state.State, *candmap.Verified)

// A change that is on its way is no fault: nodes that hold another map than
// the newest are asked again.
const (
	settleTries = 5
	settlePause = 200 * time.Millisecond
)

// Run verifies the cluster, passes the report to tell line by line, and returns the
// findings.
func Run(ctx context.Context, ask Asker, view View, op json.RawMessage, now func() time.Time, tell func(line string)) (Report, error) {
	c := &check{ask: ask, view: view, clock: now, out: tell, id: rpc.NewRequestID(), reported: reported{told: map[string]int{}}}
	for _, m := range []*map[cluster.NodeID]bool{&c.closed, &c.estranged, &c.keyless, &c.gullible, &c.outdated} {
		*m = map[cluster.NodeID]bool{}
	}
	c.look()
	if err := json.Unmarshal(op, &c.opts); err != nil {
		return Report{}, &roles.PrereqError{Class: roles.WrongInput, Msg: "The opcode is not readable"}
	}
	if err := checkCodes(c.opts.IgnoreErrors); err != nil {
		return Report{}, err
	}
	c.runEach(func() { c.config(ctx) }, c.authority, func() { c.gather(ctx) })
	trying, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a := c.begin(trying)
	keys, services := c.findKeys(trying), c.askGrants(trying)
	c.consistency(ctx)
	c.runEach(
		func() { c.voting(ctx) },
		c.status,
		func() { c.end(trying, a); c.logins(a); c.refusals(a) },
		func() { c.people(keys) },
		func() { c.grants(services) },
		c.address,
		c.notes,
		func() { c.hooks(ctx) },
	)
	c.leftOut()
	c.summary()
	return Report{Findings: c.findings, codes: c.opts.ErrorCodes}, ctx.Err()
}

// consistency compares the nodes with the replicated state.
func (c *check) consistency(ctx context.Context) {
	c.section("Verifying configuration file consistency")
	c.runEach(c.maps, c.certificates, c.keys, func() { c.locks(ctx) }, func() { c.facts(ctx) }, c.hostKeys)
}

func (c *check) section(format string, args ...any) { c.tell("* " + fmt.Sprintf(format, args...)) }

// report records an error, or a warning if its code is to be ignored.
func (c *check) report(code, kind, name, format string, args ...any) *Finding {
	severity := "ERROR"
	if slices.Contains(c.opts.IgnoreErrors, code) {
		severity = "WARNING"
	}
	return c.found(severity, code, kind, name, fmt.Sprintf(format, args...))
}

func (c *check) line(severity, code, kind, name, text string) *Finding {
	return c.found(severity, code, kind, name, text)
}

func (c *check) node(n *state.Node, code, format string, args ...any) *Finding {
	return c.report(code, "node", string(n.Name), format, args...)
}

// config checks that the replicated state is consistent and matches the map.
func (c *check) config(ctx context.Context) {
	c.section("Verifying cluster config")
	c.published(ctx)
	if c.s.Role(c.s.Master) != cluster.RoleMaster || c.s.Node(c.s.Master) == nil || !c.s.Node(c.s.Master).Flags.MasterCandidate {
		c.report(CodeClusterConfig, "cluster", "", "Master node is not a master candidate").
			cure(RepairNone, "gnt-cluster master-failover --to NODE, a master candidate")
	}
	if p := roles.Pool(c.s); p.Now < p.Should {
		c.report(CodeClusterConfig, "cluster", "", "Not enough master candidates: actual %d, target %d", p.Now, p.Should).
			cure(RepairPool, "gnt-cluster verify --repair; or: gnt-node modify -C yes NODE")
	} else if m, ok := roles.StayOutNotice(c.s); ok {
		c.tell("  - NOTICE: " + m.Text)
	}
	if head := c.s.Head(); head.Hash != c.held.Hash {
		c.report(CodeClusterConfig, "cluster", "", "The newest committed candidate map is %s, the newest published one is %s", head.Version, c.held.At()).
			cure(RepairPush, "gnt-cluster redist-conf")
	}
	for _, n := range c.s.SortedNodes() {
		if !n.Flags.Valid() {
			c.report(CodeClusterConfig, "node", string(n.Name), "Node %s state is invalid: master_candidate=%t, drain=%t, offline=%t", n.Name, n.Flags.MasterCandidate, n.Flags.Drained, n.Flags.Offline).
				cure(RepairNone, "gnt-node modify -D no -O no %s", n.Name)
		}
	}
}

// published waits a moment until the newest committed map is published.
func (c *check) published(ctx context.Context) {
	for try := 0; c.s.Head().Hash != c.held.Hash && try < settleTries; try++ {
		select {
		case <-time.After(settlePause):
		case <-ctx.Done():
			return
		}
		c.look()
	}
}

// look loads the newest state and map.
func (c *check) look() { c.s, c.held = c.view() }

// gather asks all nodes that are not offline in parallel. It repeats this until all that
// answer have the newest map, or until it is clear that they do not.
func (c *check) gather(ctx context.Context) {
	c.section("Gathering data (%d nodes)", len(c.online()))
	failed := map[cluster.NodeID]error{}
	for try := 0; ; try++ {
		c.look()
		c.now = c.clock()
		failed = c.askAll(ctx, failed)
		if try == settleTries || c.level() && !slices.ContainsFunc(slices.Collect(maps.Values(failed)), stale) {
			break
		}
		select {
		case <-time.After(settlePause):
		case <-ctx.Done():
			return
		}
	}
	c.askVersions(ctx, failed)
	for _, n := range c.online() {
		if err := failed[n.UUID]; !c.reportOutdated(n) && err != nil {
			c.silent(ctx, n, err)
		}
	}
}

// silent reports a node that does not answer, or whose address another node uses.
func (c *check) silent(ctx context.Context, n *state.Node, err error) {
	if stale(err) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		sent := c.clock()
		at, err := c.clockAt(ctx, n.UUID)
		c.asked[n.UUID] = span{sent, c.clock()}
		if err == nil && c.ahead(n, at) {
			c.clockOf(n, at)
			return
		}
		c.deaf(ctx, n)
		return
	}
	if cluster.CodeOf(err) == cluster.CodeNoMap {
		c.node(n, CodeNodeMap, "has no candidate map, so it refuses all calls: %v", err).
			cure(RepairNone, "on %s, as root: noded trust %s", n.Name, c.held.Hash)
		return
	}
	if errors.Is(err, context.DeadlineExceeded) {
		at := netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded)
		c.node(n, CodeNodeRPC, "while contacting node: no answer from %s", at).
			cure(RepairNone, "let the candidates reach %s, if a firewall does not; or on %s: systemctl restart rolekey-noded; if the machine is gone: gnt-node modify -O yes %s", at, n.Name, n.Name)
		return
	}
	f := c.node(n, CodeNodeRPC, "while contacting node: %v", err)
	if cluster.CodeOf(err) == cluster.CodeIdentityMismatch {
		f.cure(RepairNone, "if the files of %s were restored from a backup: gnt-node add --readd %s; if not, another machine answers at its address", n.Name, n.Name)
	}
}

// clockAt returns the time of a node's clock; zero if it is unknown.
func (c *check) clockAt(ctx context.Context, node cluster.NodeID) (time.Time, error) {
	r, ok := c.ask.(ClockReader)
	if !ok {
		return time.Time{}, nil
	}
	return r.Clock(ctx, node)
}

// level reports whether every answer is based on the newest map.
func (c *check) level() bool {
	for _, a := range c.answers {
		if a.Version != c.held.At() {
			return false
		}
	}
	return true
}

// silence marks a node that did not answer. It is not asked again, because that would
// take as long again.
type silence struct{ error }

// Unwrap returns why it did not answer.
func (s silence) Unwrap() error { return s.error }

// askAll stores the answers of all nodes, and returns the errors of those that did not
// answer.
func (c *check) askAll(ctx context.Context, before map[cluster.NodeID]error) map[cluster.NodeID]error {
	ctx, cancel := context.WithTimeout(ctx, c.patience())
	defer cancel()
	var mu sync.Mutex
	var wg task.Fanout
	c.answers, c.asked = map[cluster.NodeID]rpc.NodeState{}, map[cluster.NodeID]span{}
	failed := map[cluster.NodeID]error{}
	for _, n := range c.online() {
		if err, silent := before[n.UUID].(silence); silent { //nolint:errorlint // never wrapped
			failed[n.UUID] = err
			continue
		}
		wg.Go(func() {
			began, sent := time.Now(), c.clock()
			a, err := c.ask.State(ctx, n.UUID)
			got := c.clock()
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				c.answers[n.UUID], c.asked[n.UUID] = a, span{sent, got}
			case time.Since(began) >= unanswered:
				failed[n.UUID] = silence{err}
			default:
				failed[n.UUID] = err
			}
		})
	}
	wg.Wait()
	return failed
}

// patience returns how long the nodes may take to answer a question to all of them.
func (c *check) patience() time.Duration {
	return max(askTimeout, time.Duration(len(c.online()))*perNode)
}

// online returns the nodes that are not offline, by name. Many steps ask for each node.
func (c *check) online() []*state.Node {
	if c.nodesOf != c.s {
		c.nodes = slices.DeleteFunc(c.s.SortedNodes(), func(n *state.Node) bool { return n.Flags.Offline })
		c.nodesOf = c.s
	}
	return c.nodes
}

// answered calls f for each node that answered.
func (c *check) answered(f func(n *state.Node, a rpc.NodeState)) {
	for _, n := range c.online() {
		if a, ok := c.answers[n.UUID]; ok {
			f(n, a)
		}
	}
}

// notes reports how many nodes were skipped.
func (c *check) notes() {
	c.section("Other Notes")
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
		c.tell(fmt.Sprintf("  - NOTICE: %d offline node(s) found.", offline))
	}
	if drained > 0 {
		c.tell(fmt.Sprintf("  - NOTICE: %d drained node(s) found.", drained))
	}
	c.open()
	c.reportHolds()
	if c.s.Params.SSHReach == cluster.ReachCandidates && c.s.Params.SSHSetup {
		c.tell("  - NOTICE: the SSH key of every master candidate opens every node (ssh_reach=candidates).")
	}
	if c.s.Params.Policy == cluster.PolicyBestEffort {
		c.tell("  - NOTICE: nodes without news keep working (policy best_effort): there is no time limit for revoking a node that cannot be reached.")
	}
}
