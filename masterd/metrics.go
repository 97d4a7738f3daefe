package masterd

import (
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/monitor"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// The metrics that only masterd has. Except for the first four, they exist only while the
// node is a candidate.
var (
	metricCandidate = monitor.Gauge("rolekey_candidate", "Whether masterd takes part as a candidate.")
	metricLocked    = monitor.Gauge("rolekey_locked", "Whether this candidate waits for somebody to unlock its keys.")
	metricEnrolled  = monitor.Gauge("rolekey_tpm_enrolled", "Whether this candidate is meant to unlock itself with its TPM.")
	metricStale     = monitor.Gauge("rolekey_tpm_stale", "Whether this candidate is enrolled, but its TPM would not unlock it.")
	metricMaster    = monitor.Gauge("rolekey_master", "Whether this node is the active master.")
	metricRaftState = monitor.Gauge("rolekey_raft_state", "1 for the state that raft is in.", "state")
	metricTerm      = monitor.Gauge("rolekey_raft_term", "Raft's term.")
	metricLast      = monitor.Gauge("rolekey_raft_last_index", "Newest entry of the log.")
	metricCommit    = monitor.Gauge("rolekey_raft_commit_index", "Newest entry known to be committed.")
	metricApplied   = monitor.Gauge("rolekey_raft_applied_index", "Newest entry applied.")
	metricVoters    = monitor.Gauge("rolekey_raft_voters", "Voters in raft's configuration.")
	metricLeader    = monitor.Gauge("rolekey_raft_leader_known", "Whether raft has a leader, as far as is known here.")
	metricConfirmed = monitor.Gauge("rolekey_state_confirmed", "Whether what this candidate knows of the cluster is confirmed; what follows is told only then.")
	metricLevel     = monitor.Gauge("rolekey_feature_level", "Feature level of the cluster.")
	metricNodes     = monitor.Gauge("rolekey_nodes", "Nodes, by role.", "role")
	metricUnacked   = monitor.Gauge("rolekey_nodes_unacknowledged", "On the master: nodes, but for offline ones, that have not confirmed the newest map.")
	metricJobs      = monitor.Gauge("rolekey_jobs", "Jobs that are kept, by status.", "status")
)

// The metrics of the assessment of health, which only the master has.
var (
	metricHealth     = monitor.Gauge("rolekey_health", "1 for the level of the cluster's health.", "level")
	metricConditions = monitor.Gauge("rolekey_nodes_in_condition", "Nodes, by condition.", "condition")
	metricUnhealthy  = monitor.Gauge("rolekey_node_unhealthy", "1 for each condition of a node that is not healthy.", "node", "condition", "level")
	metricVoterDown  = monitor.Gauge("rolekey_voter_down", "Whether the masterd of a voter is silent, and is not known to be locked.", "node")
	metricRemaining  = monitor.Gauge("rolekey_remaining_access", "Revoked credentials that may still work.", "severity", "reason")
	metricReturned   = monitor.Gauge("rolekey_returned_access", "Access that a recovery gave back, and on which root has not decided.")
	metricRotation   = monitor.Gauge("rolekey_rotation_wait_seconds", "How long the rotation of an authority for services has lasted; 0: there is none.", "authority")
)

var metricDescs = []monitor.Desc{
	metricCandidate, metricLocked, metricEnrolled, metricStale, metricMaster, metricRaftState, metricTerm, metricLast, metricCommit, metricApplied, metricVoters, metricLeader, metricConfirmed,
	metricLevel, metricNodes, metricUnacked, metricJobs, metricHealth, metricConditions, metricUnhealthy, metricVoterDown, metricRemaining, metricReturned,
	metricRotation,
}

// newMonitor makes the server of metrics and health pages.
func (d *Daemon) newMonitor() (*monitor.Server, error) {
	return monitor.New(monitor.Config{
		Addr: d.cfg.MetricsAddress, Common: d.common, Descs: metricDescs, Collect: d.collect, Ready: d.ready, Log: d.log.Named("monitor"),
	})
}

// MonitorHandler returns the handler of /metrics, /healthz and /readyz, for a program that runs
// the daemon without a metrics address.
func (d *Daemon) MonitorHandler() (http.Handler, error) {
	s, err := d.newMonitor()
	if err != nil {
		return nil, err
	}
	return s.Handler(), nil
}

func (d *Daemon) common() monitor.Common {
	c := monitor.Common{AuditLost: d.audit.Lost(), Certificates: map[string]time.Time{}}
	if s := d.noded.Node(); s != nil {
		c.Version, c.Fresh, c.Forks = s.Keeper.View().At(), s.Keeper.Fresh(), s.Keeper.Forks()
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
	l := m.office.holder()
	add(metricMaster, monitor.Bool(l != nil))
	st, err := m.known()
	if add(metricConfirmed, monitor.Bool(err == nil)); err != nil {
		return
	}
	collectState(add, st)
	if l != nil {
		add(metricUnacked, float64(l.Unacknowledged(st)))
		collectHealth(add, l.AssessHealth(st))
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

// ready returns nil if this daemon does its work. A node that is no candidate has none.
func (d *Daemon) ready() error {
	d.mu.Lock()
	m, problem := d.candidate, d.problem
	d.mu.Unlock()
	self := d.noded.Node()
	switch {
	case m == nil && problem != nil:
		return problem
	case m == nil && self != nil && self.Listed():
		return errStarting
	case m == nil:
		return nil
	case m.node.Leader() == "":
		return cluster.Errorf(cluster.CodeNoQuorum, "raft has no leader")
	}
	_, err := m.known()
	return err
}

// noteExpiry notes when a certificate expires, if der is one.
func noteExpiry(ends map[string]time.Time, kind string, der []byte) {
	if cert, err := pki.ParseCertDER(der); err == nil {
		ends[kind] = cert.NotAfter
	}
}
