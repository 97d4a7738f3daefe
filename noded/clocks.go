package noded

import (
	"context"
	"slices"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/task"
	"rolekey/rpc"
)

// Limits for comparing this node's clock with the clocks of other nodes.
const (
	clockPeers   = 14                      // maximum number of nodes to query
	clockTimeout = 1500 * time.Millisecond // timeout for the whole comparison
	clockGrace   = 200 * time.Millisecond  // extra wait for slow nodes once a majority of clocks agree
)

const checkClock rpc.CheckName = "clock"

// compareClocks queries other nodes for their time and returns findings about clock skew. The findings
// are only for display. The comparison needs neither a master nor a fresh map.
//
// The permitted skew depends on the cluster's feature level. noded does not know that level, so it
// assumes the most tolerant one.
func (m *member) compareClocks(ctx context.Context) finding.List {
	v := m.view()
	if v.Map == nil || v.Roster == nil {
		return nil
	}
	readings := m.readClocks(ctx, chooseClockPeers(v, m.id.Node))
	if id, err := m.certs.Server.Identify(); err == nil && len(readings) == 1 && id.Lapsed(m.cfg.now()) {
		return finding.List{clocks.ReportLapse(m.name(), m.cfg.now(), id.NotAfter)}
	}
	return clocks.ListFindings(readings, clocks.FindAllowance(clocks.Level, v.Map.Lease()), m.cfg.now())
}

// chooseClockPeers returns up to clockPeers nodes to compare clocks with, voters first. It omits self
// and offline nodes.
func chooseClockPeers(v *candmap.View, self cluster.NodeID) []candmap.RosterNode {
	var voters, others []candmap.RosterNode
	for _, n := range v.Roster.Nodes() {
		switch c := v.Map.Candidate(n.UUID); {
		case n.UUID == self || n.Flags.Offline:
		case c != nil && c.Voter:
			voters = append(voters, n)
		default:
			others = append(others, n)
		}
	}
	peers := slices.Concat(voters, others)
	return peers[:min(len(peers), clockPeers)]
}

// readClocks queries peers in parallel and returns the clock readings of this node and of each peer
// that answers in time.
func (m *member) readClocks(ctx context.Context, peers []candmap.RosterNode) []clocks.Reading {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	began := time.Now()
	limit := time.AfterFunc(clockTimeout, cancel)
	defer limit.Stop()

	var mu sync.Mutex
	readings := []clocks.Reading{{Node: m.name()}}
	majority := (len(peers)+1)/2 + 1
	task.ForEach(peers, task.Unlimited, func(_ int, n candmap.RosterNode) {
		var h rpc.HealthReply
		if m.client.Call(ctx, rpc.Target{Node: n.UUID, Daemon: rpc.Noded}, rpc.MethodHealth, "", nil, &h) != nil || h.Time.IsZero() {
			return
		}

		r := clocks.MakeReading(n.Name, h.Time, m.cfg.now(), time.Since(began))
		mu.Lock()
		defer mu.Unlock()
		readings = append(readings, r)
		if r.CountAgreeing(readings, clocks.MinAllowance) == majority {
			limit.Reset(min(clockGrace+time.Since(began), clockTimeout-time.Since(began)))
		}
	})

	return readings
}

// isClockConfirmed reports whether this node's clock agrees with the timestamp in a recent beacon from
// another node.
func (m *member) isClockConfirmed() bool {
	lease := m.keeper.Lease()
	now := m.cfg.clocks()()
	isRecent := m.keeper.Fresh() && lease.Age(now) <= m.readLease()/2
	return isRecent && !m.isMaster() && lease.Skew(now).Abs() <= clocks.MinAllowance
}

// addClockFindings adds findings about clock skew to the reply of "noded check". A finding fails the
// check only if the skew exceeds the limit and this node's own clock may be the wrong one. The other
// findings become warnings.
func (m *member) addClockFindings(ctx context.Context, reply *rpc.CheckReply) {
	for _, f := range m.compareClocks(ctx) {
		isAboutOther := len(f.Subjects) > 0 && f.Subjects[0].Name != string(m.name())
		if isAboutOther || f.Severity != finding.Error {
			f.Severity, f.Advisory = finding.Warning, true
		} else {
			row := rpc.CheckFinding{Check: checkClock, Severity: rpc.CheckError, Text: f.Text, Remedy: textform.FormatRemedies(f.Remedies)}
			for _, s := range f.Subjects {
				row.Text += "; " + s.Detail
			}
			reply.OK = false
			reply.Findings = append(reply.Findings, row)
		}

		reply.Report = append(reply.Report, f)
	}
}
