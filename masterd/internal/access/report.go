package access

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/unchecked"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Node is what the master has heard from a node in its term. The zero value means that it has heard
// nothing. The fields come from separate calls, so Ack and Report may be about different maps, and
// both remain when the node stops answering.
type Node struct {
	// From the deliveries of maps.
	Ack      rpc.MapAck     // the last acknowledgement
	Heard    time.Time      // when Ack came
	Enforces bool           // the node enforces the SSH keys of the map in Ack
	Answers  bool           // the last delivery got an answer, even a refusal
	Problem  string         // why the node does not follow the newest map, in its own words
	Silence  health.Silence // how the last delivery failed
	FreshAt  time.Time      // the node's own clock at its last answer with a fresh map

	// From the requests for a report.
	Report       *Report // the last one, or nil
	ReportError  string  // why the last request failed
	MissedReport bool    // Report is older than a request that failed, or did not reach the node

	// KeyFiles is the node's last list of root's hand-written lines, if the master has asked for it after
	// it asked for Report. Otherwise it is nil.
	KeyFiles *rpc.RootKeysReply

	// From other calls.
	Services   Services
	Features   int             // the newest feature level that its noded knew when last asked; 0 if not known
	Generation uint64          // of the lock that it has confirmed
	Erased     cluster.Version // of a map under which it had no keys of a candidate
}

// reportsProblem reports whether the node answers, and says why it does not follow the newest map.
func (n Node) reportsProblem() bool { return n.Answers && n.Problem != "" }

// lacksScopes reports whether the node is known to run a release that cannot read a map with scopes.
func (n Node) lacksScopes() bool {
	if n.Report != nil {
		return n.Report.Partial
	}
	return n.Features > 0 && n.Features < state.LevelScopes
}

// Report is a node's answer about its key files, connections and processes, with what the master knew
// when it asked. Make one with [NewReport], and do not change it once it is in a [Node].
//
// Each report is compared with the previous one. A connection that the previous report lacks began
// after it, and so cannot have used a key that sshd refused by then. That does not rely on the start
// time that the node states.
type Report struct {
	rpc.AccessReport
	Time time.Time // when the master asked for it
	// Partial is set for a node of an earlier release, which reports no connections.
	Partial bool
	// Written are the keys in Rolekey's own lines. They are known only of a node that cannot
	// enforce its map.
	Written []cluster.SSHKey
	// Earlier are the sightings that the master had when the report arrived; see [SightingsFunc].
	Earlier []remaining.Sighting
	// Named are the keys that the master has asked the node to offer to sshd.
	Named []string

	isSearchCut bool            // the master has not kept all of Search
	enforced    cluster.Version // sshd had the keys of this map, or of a later one
	// refused says for each connection which keys sshd is known to have refused when it began.
	refused map[connection]state.Clearance
	// refusedSessions says the same for each unknown session, by its ID.
	refusedSessions map[string]state.Clearance
}

// connection identifies an SSH connection across reports without relying on clocks.
type connection struct {
	pid  int
	from netip.AddrPort
}

// NewReport returns the report that follows a node's last one. The Node must be from before the
// request, because only then its acknowledgement applies to the report.
func NewReport(before Node, reply rpc.AccessReport, asked time.Time) *Report {
	r := &Report{
		AccessReport: limitReport(reply),
		Time:         asked,
		isSearchCut:  exceedsLimits(reply.Search),
		refused:      map[connection]state.Clearance{},
	}

	last := before.Report
	if before.Enforces {
		r.enforced = chooseOlder(before.Ack.Version, reply.Version)
	} else if last != nil {
		r.enforced = chooseOlder(last.enforced, reply.Version)
	}
	if last == nil {
		return r
	}

	since := last.listRefused()
	for _, c := range r.Logins.Connections {
		id := connection{c.PID, c.From}
		if last.hasConnection(id) {
			r.refused[id] = last.refused[id]
		} else {
			r.refused[id] = since
		}
	}

	r.refusedSessions = last.followUnknownSessions(r.Logins.Unknown, since)
	return r
}

// followUnknownSessions returns refusedSessions for the next report. A new session began after this
// report, unless it is that of a connection whose key was not known.
func (r *Report) followUnknownSessions(next []rpc.Leftover, since state.Clearance) map[string]state.Clearance {
	isInexact := func(c rpc.SSHConnection) bool { return c.Key == "" && c.Method == "" }
	mayMissKeys := r.Search == nil ||
		len(r.Logins.Unfinished) > 0 ||
		slices.ContainsFunc(r.Logins.Connections, isInexact)
	if mayMissKeys {
		since = state.Clearance{}
	}

	since.Except = slices.Clone(since.Except)
	for _, c := range r.Logins.Connections { // noded may have lost its record
		since.Except = append(since.Except, c.Key)
	}
	for _, l := range r.Logins.Leftovers {
		since.Except = append(since.Except, l.Key)
	}

	refused := map[string]state.Clearance{}
	for _, l := range next {
		refused[l.Session] = since
		wasReported := slices.ContainsFunc(r.Logins.Unknown, func(o rpc.Leftover) bool {
			return o.Session == l.Session
		})
		if wasReported {
			refused[l.Session] = r.refusedSessions[l.Session]
		}
	}
	return refused
}

func (r *Report) hasConnection(id connection) bool {
	isSame := func(c rpc.SSHConnection) bool { return id == connection{c.PID, c.From} }
	return slices.ContainsFunc(r.Logins.Connections, isSame) || slices.ContainsFunc(r.Logins.Unfinished, isSame)
}

// hasProblems reports whether the lists of key files or of logins may be incomplete.
func (r *Report) hasProblems() bool { return len(r.RootKeys.Problems)+len(r.Logins.Problems) > 0 }

// listChecks returns the checks to which the node has reported that it got no answer.
func (r *Report) listChecks() []unchecked.Check {
	return slices.Concat(cmp.Or(r.Search, &rpc.KeySearch{}).Unchecked, r.Logins.Unchecked)
}

// IsIncomplete reports whether a check has failed that may succeed later.
func (r *Report) IsIncomplete() bool {
	maySucceed := func(c unchecked.Check) bool {
		namesDirectory := c.Kind == unchecked.Directory && c.Subject != "" // older releases do not mark it
		return !c.IsLasting() && !namesDirectory
	}
	return r.hasProblems() || r.awaitsAnswer() || slices.ContainsFunc(r.listChecks(), maySucceed)
}

// awaitsAnswer reports whether sshd has yet to answer the offer of some key.
func (r *Report) awaitsAnswer() bool {
	isAwaited := func(o rpc.KeyOffer) bool { return !o.Refused && o.AcceptedBy == "" && !o.Inconclusive }
	return r.Search != nil && slices.ContainsFunc(r.Search.Offers, isAwaited)
}

// DropRefusals makes sshd's refusals of these keys count as no answer.
func (r *Report) DropRefusals(keys []string) {
	for i, o := range cmp.Or(r.Search, &rpc.KeySearch{}).Offers {
		if slices.Contains(keys, o.Key) {
			r.Search.Offers[i].Refused = false
			r.Search.Offers[i].Inconclusive = false
		}
	}
}

// listRefused returns the keys with which no connection can have begun after the report.
func (r *Report) listRefused() state.Clearance {
	isInconclusive := r.Partial || r.hasProblems() || len(r.RootKeys.Shared) > 0
	if isInconclusive {
		return state.Clearance{}
	}
	c := state.Clearance{Version: r.enforced, Time: r.Time}
	for _, line := range r.RootKeys.Keys {
		if !line.Refuses {
			c.Except = append(c.Except, sshkeys.Fingerprint(line.Key))
		}
	}
	for _, o := range r.ListUnexplainedOffers() {
		c.Except = append(c.Except, o.Key)
	}
	return c
}

func chooseOlder(a, b cluster.Version) cluster.Version {
	if a.Newer(b) {
		return b
	}
	return a
}
