package access

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Node holds the replies that the master has received from one node during its current term. The zero
// value means that there were none. The fields come from separate calls, so Ack and Report may refer to
// different maps. Both are kept when the node stops responding.
type Node struct {
	// The following fields hold the results of sending maps to the node.
	Ack      rpc.MapAck     // the node's last acknowledgement of a map
	Heard    time.Time      // when Ack arrived
	Enforces bool           // whether the node enforces the SSH keys of the map in Ack
	Answers  bool           // whether the node replied when it was last sent a map, even with a refusal
	Problem  string         // the node's explanation of why it does not enforce the newest map
	Silence  health.Silence // how the last attempt to send a map failed
	FreshAt  time.Time      // the node's clock at its last reply with an unexpired map lease

	// IsFaultless is true if the master has no reason to doubt that the node will soon enforce the newest
	// map: the last delivery, if any, has not failed, and the node has reported nothing worse than
	// unfinished work.
	IsFaultless bool

	// The following fields hold the results of requesting access reports.
	Report       *Report // the last report received, or nil
	ReportError  string  // why the last request failed
	MissedReport bool    // true if a request after Report failed or did not reach the node

	// KeyFiles is the node's latest list of hand-written lines in root's authorized_keys. It is nil
	// unless the master requested that list after it requested Report.
	KeyFiles *rpc.RootKeysReply

	// The following fields hold the results of other calls to the node.
	Services   Services
	Generation uint64          // generation of the disk lock that the node has confirmed
	Erased     cluster.Version // a map version at which the node confirmed having no candidate keys

	// Logins is the verdict on the logins that the master last fetched from the node.
	Logins Judged

	isTooOld bool // see MarkTooOld
}

// tooOldText explains why nothing that a node says counts as evidence; see [Node.MarkTooOld].
const tooOldText = "the node's release is too old for this cluster"

// MarkTooOld returns n for a node whose release does not know cluster.MinFeatureLevel. The replies of such
// a node may omit anything, so the result keeps none that could confirm a revocation. The node's
// entries name the old release as their cause, and advise an upgrade.
func (n Node) MarkTooOld() Node {
	return Node{
		Ack:      n.Ack,
		Heard:    n.Heard,
		Answers:  n.Answers,
		Silence:  n.Silence,
		FreshAt:  n.FreshAt,
		Services: Services{IsSilent: true},
		Logins:   n.Logins,
		isTooOld: true,
	}
}

// reportsProblem reports whether the node responds, and has given a reason why it does not enforce the
// newest map.
func (n Node) reportsProblem() bool { return n.Answers && n.Problem != "" }

// Report is a node's access report, which lists the node's SSH key files, connections and processes. It
// also holds what the master knew at the time of the request. Create a Report with [NewReport], and do
// not modify a Report that is stored in a [Node].
//
// Each report is compared with the previous report. If the previous report was complete, a newly listed
// connection must have begun later. So the connection cannot use a key that sshd was already refusing
// at the time of that report. This reasoning does not rely on the start time that the node gives for
// the connection.
type Report struct {
	rpc.AccessReport
	Time time.Time // when the master requested the report

	// Written holds the keys in the authorized_keys lines that Rolekey manages. It is set only for a
	// node that cannot enforce its map.
	Written []cluster.SSHKey

	// Earlier holds the access that had been seen on the node before this report arrived; see
	// [ReportedAccessFunc].
	Earlier []remaining.ReportedAccess

	// Named holds the fingerprints of the keys that the master explicitly asked the node to test
	// against sshd.
	Named []string

	// Sought holds the keys that the master asked the node to list first. It is nil for an ordinary
	// request. A truncated report proves nothing about other keys.
	Sought *rpc.SoughtKeys

	isSearchCut bool            // true if Search was truncated to the master's limits
	enforced    cluster.Version // sshd was using the keys of this map or of a later one

	// refused records, for each connection, which revoked keys sshd is known to have been refusing when
	// the connection began.
	refused map[connection]state.CompletedRevocations

	// refusedSessions is like refused, for leftover sessions whose key is unknown. It is indexed by
	// session ID.
	refusedSessions map[string]state.CompletedRevocations

	// Unseen has the spans in which the node may have missed a login with a revoked key; see JudgeUnseen.
	Unseen []Unseen
}

// connection identifies an SSH connection across reports without relying on clocks.
type connection struct {
	pid  int
	from netip.AddrPort
}

// NewReport builds a Report from a node's reply. The parameter asked is the time at which the
// master sent the request. The parameter before must describe the node as it was before that time,
// because the reply may not reflect a map that the node acknowledged later.
func NewReport(before Node, reply rpc.AccessReport, asked time.Time) *Report {
	r := &Report{
		AccessReport: limitReport(reply),
		Time:         asked,
		isSearchCut:  exceedsLimits(reply.Search),
		refused:      map[connection]state.CompletedRevocations{},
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

// followUnknownSessions determines which revoked keys can be ruled out for SSH sessions whose key
// is unknown. The result is the field refusedSessions of a new report, and r is the previous
// report. The parameter next lists the new report's sessions. The parameter since covers the keys
// that sshd was refusing at the time of r.
//
// A session that r does not list is assumed to have begun after r, so the refused keys are ruled out.
// This does not apply if r has an unfinished login or a connection with an unknown key, because the
// session may stem from either. Nor does it apply if r.Search is nil.
func (r *Report) followUnknownSessions(next []rpc.Leftover, since state.CompletedRevocations) map[string]state.CompletedRevocations {
	isInexact := func(c rpc.SSHConnection) bool { return c.Key == "" && c.Method == "" }
	mayMissKeys := r.Search == nil ||
		len(r.Logins.Unfinished) > 0 ||
		slices.ContainsFunc(r.Logins.Connections, isInexact)
	if mayMissKeys {
		since = state.CompletedRevocations{}
	}

	since.Except = slices.Clone(since.Except)
	// Keys that were in use at the time of report r remain possible. A seemingly new session may be an
	// old session whose key noded has forgotten.
	for _, c := range r.Logins.Connections {
		since.Except = append(since.Except, c.Key)
	}
	for _, l := range r.Logins.Leftovers {
		since.Except = append(since.Except, l.Key)
	}

	refused := map[string]state.CompletedRevocations{}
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

// listChecks returns the checks that, according to r, the node could not complete.
func (r *Report) listChecks() []fault.Unchecked {
	return slices.Concat(cmp.Or(r.Search, &rpc.KeySearch{}).Unchecked, r.Logins.Unchecked)
}

// IsIncomplete reports whether a check has failed that may succeed later.
func (r *Report) IsIncomplete() bool {
	maySucceed := func(c fault.Unchecked) bool { return !c.IsLasting() }
	return r.hasProblems() || r.awaitsAnswer() || slices.ContainsFunc(r.listChecks(), maySucceed)
}

// awaitsAnswer reports whether the node's test of some revoked key has not yet received an answer from
// sshd.
func (r *Report) awaitsAnswer() bool {
	isAwaited := func(o rpc.KeyOffer) bool { return !o.Refused && o.AcceptedBy == "" && !o.Inconclusive }
	return r.Search != nil && slices.ContainsFunc(r.Search.Offers, isAwaited)
}

// DropRefusals discards sshd's refusals of the keys with the given fingerprints, so that the tests of
// these keys are treated as unanswered.
func (r *Report) DropRefusals(keys []string) {
	for i, o := range cmp.Or(r.Search, &rpc.KeySearch{}).Offers {
		if slices.Contains(keys, o.Key) {
			r.Search.Offers[i].Refused = false
			r.Search.Offers[i].Inconclusive = false
		}
	}
}

// listRefused returns a completion record that covers the revoked keys which sshd was refusing at the
// time of r, and which therefore cannot have opened a later connection. The result covers nothing if r is
// inconclusive.
func (r *Report) listRefused() state.CompletedRevocations {
	isInconclusive := r.hasProblems() || len(r.RootKeys.Shared) > 0
	if isInconclusive {
		return state.CompletedRevocations{}
	}

	c := state.CompletedRevocations{Version: r.enforced, Time: r.Time}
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
