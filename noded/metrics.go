package noded

import (
	"net/http"
	"time"

	"rolekey/candmap/gossip"
	"rolekey/cluster"
	"rolekey/internal/monitor"
	"rolekey/noded/identity"
	"rolekey/rpc"
)

// Metrics of noded.
var (
	metricMember    = monitor.Gauge("rolekey_node_member", "1 if this machine is a node of a cluster.")
	metricCandidate = monitor.Gauge("rolekey_node_candidate", "1 if the candidate map lists this node as a master candidate.")
	metricMaster    = monitor.Gauge("rolekey_node_master", "1 if the candidate map lists this node as the master.")
	metricAddress   = monitor.Gauge("rolekey_node_holds_cluster_address", "1 if this node holds the cluster address, the master's extra IP address.")
	metricAddressNo = monitor.Gauge("rolekey_node_cluster_address_problem", "1 if noded cannot add or remove the cluster address; its log gives the reason.")
	metricKeyFiles  = monitor.Gauge("rolekey_node_keys_unwritable", "1 if noded cannot write root's authorized keys.")
	metricLease     = monitor.Gauge("rolekey_map_lease_seconds", "Length of the map lease.")
	metricSkew      = monitor.Gauge("rolekey_clock_skew_seconds", "How far this node's clock is ahead of the voters' clocks; negative if it is behind.")
	metricSSH       = monitor.Gauge("rolekey_ssh_expiry_timestamp_seconds", "When the cluster's keys in authorized_keys expire; 0 if there are none.")
	metricGrantEnd  = monitor.Gauge("rolekey_grant_expiry_timestamp_seconds", "When the certificate of a grant expires; 0 without a certificate.", "grant")
	metricGrantDue  = monitor.Gauge("rolekey_grant_renewal_timestamp_seconds",
		"When noded will renew the certificate of a grant; 0 without a certificate.", "grant")
	metricGrantFail = monitor.Counter("rolekey_grant_failures_total", "Failed attempts to update the files of grants; noded's log gives the reasons.")
	metricReloads   = monitor.Gauge("rolekey_units_not_reloaded",
		"Number of systemd units that have not loaded the new files of their grants, or that failed on a reload or restart.")
	metricReceived = monitor.Counter("rolekey_gossip_received_total", "Announcements about the candidate map (gossip) received from other nodes.")
	metricNews     = monitor.Counter("rolekey_gossip_news_total", "Gossip announcements that were new to this node and that it passed on.")
	metricDropped  = monitor.Counter("rolekey_gossip_dropped_total",
		`Gossip messages dropped, by reason. These values of the label can indicate an attack: `+
			`"malformed", "unproven", "forked", too_large, "stranger", "stream", "packet" and "rumour". `+
			`The count for "rumour" also grows while this node's map is out of date. `+
			`The other values are no_map, "old", "unread" and "refused".`,
		"reason")
)

var metricDescs = []monitor.Desc{
	metricMember, metricCandidate, metricMaster, metricAddress, metricAddressNo, metricKeyFiles, metricLease, metricSkew,
	metricSSH, metricGrantEnd, metricGrantDue, metricGrantFail, metricReloads, metricReceived, metricNews, metricDropped,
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
		Fault:   d.findKeyProblem,
		Log:     d.log.Named("monitor"),
	}
}

// MonitorHandler returns the handler of /metrics, /healthz and /readyz, for tests that run the
// daemon without a metrics address.
func (d *Daemon) MonitorHandler() (http.Handler, error) {
	return monitor.NewHandler(d.configureMonitor())
}

func (d *Daemon) common() monitor.Common {
	c := monitor.Common{AuditLost: d.audit.Lost()}
	m := d.runningMember()
	if m == nil {
		return c
	}

	c.Version = m.keeper.View().At()
	c.Fresh = m.keeper.Fresh()
	c.Forks = m.keeper.Forks()
	c.Age = m.keeper.Lease().Age(m.cfg.clocks()())
	c.Refusals = m.server.Refusals()

	c.Certificates = map[string]time.Time{}
	for kind, pair := range map[string]*identity.Pair{rpc.CertServer: m.certs.Server, rpc.CertIdentity: m.certs.Caller} {
		if id, err := pair.Identify(); err == nil {
			c.Certificates[kind] = id.NotAfter
		}
	}
	return c
}

func (d *Daemon) collect(add monitor.Add) {
	m := d.runningMember()
	add(metricMember, monitor.Bool(m != nil))
	if m == nil {
		return
	}

	v := m.keeper.View()
	add(metricCandidate, monitor.Bool(m.candidate(v)))
	add(metricMaster, monitor.Bool(v.Map != nil && v.Map.Master == m.id.Node))

	address := m.address.Status()
	add(metricAddress, monitor.Bool(address.Held))
	add(metricAddressNo, monitor.Bool(address.Problem != ""))

	add(metricKeyFiles, monitor.Bool(d.findKeyProblem() != ""))
	add(metricSkew, m.keeper.Lease().Skew(m.cfg.clocks()()).Seconds())
	if v.Map != nil {
		add(metricLease, v.Map.Lease().Seconds())
	}
	add(metricSSH, unixOrZero(m.ssh.Expires()))

	for _, g := range m.grants.Certificates() {
		add(metricGrantEnd, unixOrZero(g.Ends), g.Name)
		add(metricGrantDue, unixOrZero(g.Renews), g.Name)
	}
	add(metricGrantFail, float64(m.grants.Failures()))
	add(metricReloads, float64(m.reloads.CountBehind()))

	collectGossip(add, m.feed.GossipStats())
}

// unixOrZero returns t in Unix seconds for use as a metric value, or 0 if t is the zero time.
func unixOrZero(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.Unix())
}

func collectGossip(add monitor.Add, s gossip.Stats) {
	add(metricReceived, float64(s.Received))
	add(metricNews, float64(s.News))
	for reason, n := range map[string]uint64{
		"malformed": s.Malformed, "unproven": s.Unproven, "forked": s.Forked, "no_map": s.NoMap, "old": s.Old, "unread": s.Dropped,
		"rumour": s.Unverified, "too_large": s.TooLarge, "stranger": s.Strangers, "stream": s.Streams, "packet": s.Packets, "refused": s.Refused,
	} {
		add(metricDropped, float64(n), reason)
	}
}

// ready implements /readyz. It returns nil if this node has a fresh map and a complete roster that
// lists it. Otherwise the error says what is missing.
func (d *Daemon) ready() error {
	d.mu.Lock()
	m, problem := d.member, d.problem
	d.mu.Unlock()

	switch {
	case m == nil && problem != nil:
		return problem
	case m == nil:
		return cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster")
	}

	v := m.keeper.View()
	switch {
	case v.Map == nil:
		return cluster.Errorf(cluster.CodeNoMap, "this node holds no map")
	case !m.keeper.Fresh():
		return cluster.Errorf(cluster.CodeMapStale, "map %s is stale", v.At())
	case !v.Complete():
		return cluster.Errorf(cluster.CodeNoMap, "the roster of map %s is not complete", v.At())
	case m.self() == nil:
		return cluster.Errorf(cluster.CodeNotInRoster, "the cluster no longer lists this node")
	}
	return nil
}
