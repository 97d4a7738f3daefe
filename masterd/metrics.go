package masterd

import (
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/monitor"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/consensus"
	"rolekey/masterd/health"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// Metrics of masterd on every node.
var (
	metricCandidate = monitor.Gauge("rolekey_candidate", "1 if masterd is working as a master candidate.")
	metricLocked    = monitor.Gauge("rolekey_locked", "1 if this candidate waits for somebody to decrypt its keys with gnt-cluster unlock.")
	metricEnrolled  = monitor.Gauge("rolekey_tpm_enrolled", "1 if this candidate is set up to unlock itself with its TPM.")
	metricStale     = monitor.Gauge("rolekey_tpm_stale",
		"1 if this candidate is set up to unlock itself with its TPM, but the last trial decryption with the TPM failed.")
)

// Metrics of masterd on master candidates.
var (
	metricMaster    = monitor.Gauge("rolekey_master", "1 if this node is the active master.")
	metricRaftState = monitor.Gauge("rolekey_raft_state", "This node's state in the Raft consensus protocol: "+
		"follower, candidate, leader or shutdown. The series for the current state has the value 1.", "state")
	metricTerm      = monitor.Gauge("rolekey_raft_term", "Current Raft term, a number that increases with each election.")
	metricLast      = monitor.Gauge("rolekey_raft_last_index", "Index of the newest entry in the Raft log.")
	metricCommit    = monitor.Gauge("rolekey_raft_commit_index", "Index of the newest Raft log entry that is known to be committed.")
	metricApplied   = monitor.Gauge("rolekey_raft_applied_index", "Index of the newest Raft log entry that this node has applied.")
	metricVoters    = monitor.Gauge("rolekey_raft_voters", "Number of voters in the Raft configuration.")
	metricLeader    = monitor.Gauge("rolekey_raft_leader_known", "1 if this node knows of a Raft leader.")
	metricConfirmed = monitor.Gauge("rolekey_state_confirmed",
		"1 if this candidate's copy of the cluster state is known to be current. "+
			"Otherwise masterd omits rolekey_feature_level, rolekey_nodes and rolekey_jobs.")
	metricLevel = monitor.Gauge("rolekey_feature_level", "Feature level (set of data formats) that the cluster uses.")
	metricNodes = monitor.Gauge("rolekey_nodes", "Number of nodes in each role.", "role")
	metricJobs  = monitor.Gauge("rolekey_jobs", "Number of stored jobs in each status.", "status")
)

// Metrics of masterd on the master.
var (
	metricUnacked = monitor.Gauge("rolekey_nodes_unacknowledged",
		"Number of nodes that have not confirmed the newest candidate map, not counting offline nodes.")
	metricHealth = monitor.Gauge("rolekey_health", "The level that gnt-cluster status reports, "+
		"including the findings of the last verify: the series whose label is the current level has the value 1.", "level")
	metricConditions = monitor.Gauge("rolekey_nodes_in_condition", "Number of nodes in each health condition, such as unreachable.", "condition")
	metricUnhealthy  = monitor.Gauge("rolekey_node_unhealthy",
		"1 for each problem (condition) that a node has; a healthy node has no series.", "node", "condition", "level")
	metricVoterDown = monitor.Gauge("rolekey_voter_down",
		"1 if the masterd of a voter does not answer. "+
			"A voter that is known to be waiting for gnt-cluster unlock does not count as down.", "node")
	metricRemaining = monitor.Gauge("rolekey_remaining_access",
		"Number of revoked credentials that may still work. No label identifies a person.", "severity", "reason")
	metricReturned = monitor.Gauge("rolekey_returned_access",
		"Number of cases in which a recovery of the cluster brought back revoked access, "+
			"and root has not yet decided whether to keep it.")
	metricRotation = monitor.Gauge("rolekey_rotation_wait_seconds",
		"How long the key replacement (rotation) of a CA for services has been in progress; 0 if there is none.", "authority")
	metricVerify = monitor.Gauge("rolekey_last_verify_timestamp_seconds",
		"When the last gnt-cluster verify finished, with or without findings; absent if none is known.")
	metricBackup = monitor.Gauge("rolekey_last_backup_timestamp_seconds",
		"When the last backup was made, among those that the reachable master candidates have recorded; absent if none is known.")
)

var metricDescs = []monitor.Desc{
	metricCandidate, metricLocked, metricEnrolled, metricStale, metricMaster, metricRaftState,
	metricTerm, metricLast, metricCommit, metricApplied, metricVoters, metricLeader, metricConfirmed,
	metricLevel, metricNodes, metricUnacked, metricJobs, metricHealth, metricConditions, metricUnhealthy, metricVoterDown, metricRemaining, metricReturned,
	metricRotation, metricVerify, metricBackup,
}

// configureMonitor returns the configuration of the HTTP server for /metrics, /healthz and /readyz.
func (d *Daemon) configureMonitor() monitor.Config {
	return monitor.Config{
		Addr:    d.cfg.MetricsAddress,
		Clients: d.cfg.metricsClients,
		Common:  d.common,
		Descs:   metricDescs,
		Collect: d.collect,
		Ready:   d.ready,
		Log:     d.log.Named("monitor"),
	}
}

// MonitorHandler returns the handler of /metrics, /healthz and /readyz, for tests that run
// the daemon in virtual time, where it cannot listen on a metrics address.
func (d *Daemon) MonitorHandler() (http.Handler, error) {
	return monitor.NewHandler(d.configureMonitor())
}

func (d *Daemon) common() monitor.Common {
	c := monitor.Common{AuditLost: d.audit.Lost(), Certificates: map[string]time.Time{}}
	if s := d.noded.Node(); s != nil {
		c.Version = s.Keeper.View().At()
		c.Fresh = s.Keeper.Fresh()
		c.Forks = s.Keeper.Forks()
		c.Age = s.Keeper.Lease().Age(d.cfg.Clocks())
	}

	if held := d.vault.Certificate(); held != nil {
		noteExpiry(c.Certificates, "candidate", held.Certificate[0])
	}
	if m, err := d.running(); err == nil {
		c.Refusals = m.server.Refusals()
		if st := m.node.State(); st.Founded() {
			noteExpiry(c.Certificates, "ca", st.CA.Cert)
		}
	}
	return c
}

func (d *Daemon) collect(add monitor.Add) {
	m, err := d.running()
	add(metricCandidate, monitor.Bool(err == nil))
	add(metricLocked, monitor.Bool(d.locked()))

	credential := d.tpm.State()
	add(metricEnrolled, monitor.Bool(credential.Status == rpc.TPMUnlocks || credential.Broken()))
	add(metricStale, monitor.Bool(credential.Broken()))
	if err != nil {
		return
	}

	raft := m.node.Stats()
	for _, s := range consensus.States {
		add(metricRaftState, monitor.Bool(s == raft.State), s)
	}
	add(metricTerm, float64(raft.Term))
	add(metricLast, float64(raft.LastIndex))
	add(metricCommit, float64(raft.CommitIndex))
	add(metricApplied, float64(raft.AppliedIndex))
	add(metricVoters, float64(raft.Voters))
	add(metricLeader, monitor.Bool(raft.Leader))

	l := m.leadership.holder()
	add(metricMaster, monitor.Bool(l != nil))

	st, err := m.known()
	add(metricConfirmed, monitor.Bool(err == nil))
	if err != nil {
		return
	}

	collectState(add, st)
	if l != nil {
		add(metricUnacked, float64(l.Unacknowledged(st)))
		collectHealth(add, d.addStall(l.AssessHealth(st)))
	}
}

func collectState(add monitor.Add, st *state.State) {
	add(metricLevel, float64(st.FeatureLevel))

	roles := map[cluster.Role]int{}
	for id, n := range st.Nodes {
		roles[n.Flags.Role(id == st.Master)]++
	}
	for r := range cluster.RoleOffline + 1 {
		add(metricNodes, float64(roles[r]), r.String())
	}

	jobs := map[state.JobStatus]int{}
	for _, j := range st.Jobs {
		jobs[j.Status]++
	}
	for _, s := range state.JobStatuses() {
		add(metricJobs, float64(jobs[s]), string(s))
	}
}

// ready implements the /readyz check. It returns nil if this candidate is working, or if this node is
// not a candidate and so has nothing to do.
func (d *Daemon) ready() error {
	d.mu.Lock()
	m, problem := d.candidate, d.problem
	d.mu.Unlock()

	self := d.noded.Node()
	switch report := d.FindStall(); {
	case report != nil:
		return cluster.Errorf(cluster.CodeNoQuorum, "%s", report.Summarize())
	case m == nil && problem != nil:
		return problem
	case m == nil && self != nil && self.Listed():
		return errStarting
	case m == nil:
		return nil
	case m.node.Leader() == "":
		return cluster.Errorf(cluster.CodeNoQuorum, "raft has no leader, so no change is possible here; gnt-cluster status names the remedies")
	case !m.hasMaster():
		return cluster.Errorf(cluster.CodeUnavailable, "raft's leader has not begun its work as master")
	case m.node.Disk() != "":
		return cluster.Errorf(cluster.CodeUnavailable, "this candidate cannot store raft's log")
	}

	_, err := m.known()
	return err
}

// noteExpiry stores the expiry time of the certificate der in ends[kind]. It does nothing if der cannot
// be parsed.
func noteExpiry(ends map[string]time.Time, kind string, der []byte) {
	if cert, err := pki.ParseCertDER(der); err == nil {
		ends[kind] = cert.NotAfter
	}
}

// collectHealth adds the metrics derived from the master's health assessment h. None of them identifies
// a person.
func collectHealth(add monitor.Add, h *health.Assessment) {
	v, _ := health.JudgeCluster(h)
	for _, level := range finding.ListSeverities() {
		add(metricHealth, monitor.Bool(level == v.Level), string(level))
	}

	for _, d := range health.Descriptions() {
		add(metricConditions, float64(len(h.ListNodes(d.Condition))), string(d.Condition))
	}
	for _, n := range h.Nodes {
		collectNodeHealth(add, n)
	}

	collectRemaining(add, h.Remaining)
	add(metricReturned, float64(h.Returned))
	for _, a := range rotation.ListAuthorities(h.State) {
		add(metricRotation, h.MeasureWait(a.Name).Seconds(), a.Name)
	}

	if v.Verify != nil {
		add(metricVerify, float64(v.Verify.Time.Unix()))
	}
	if made := h.AssessReadiness().Backup.Time; !made.IsZero() {
		add(metricBackup, float64(made.Unix()))
	}
}

// collectNodeHealth adds the health metrics of one node. A healthy node that is not a voter gets none,
// which keeps the number of series small in a large cluster.
func collectNodeHealth(add monitor.Add, n health.Node) {
	if n.Voter {
		add(metricVoterDown, monitor.Bool(n.VoterDown), string(n.Name))
	}
	for _, f := range n.Findings {
		if health.Condition(f.Code) != health.Healthy {
			add(metricUnhealthy, 1, string(n.Name), string(f.Code), string(f.Severity))
		}
	}
}

func collectRemaining(add monitor.Add, list remaining.List) {
	type kind struct {
		severity remaining.Severity
		reason   remaining.Reason
	}
	// Start with the series that alerts refer to, so that they are reported as 0 rather than absent.
	counts := map[kind]int{
		{remaining.Open, remaining.Unreachable}:            0,
		{remaining.Waiting, remaining.UsedAfterRevocation}: 0,
		{remaining.Listed, remaining.KnownRoot}:            0,
		{remaining.Listed, remaining.RemovedMachine}:       0,
	}
	for _, e := range list.OmitNotices() {
		counts[kind{e.Severity, e.Reason}]++
	}

	for k, n := range counts {
		add(metricRemaining, float64(n), string(k.severity), string(k.reason))
	}
}
